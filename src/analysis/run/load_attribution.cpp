// Feeds a record's steps and phases through the folds of the attribution.

#include <algorithm>
#include <numeric>

#include <fmt/format.h>

#include "analysis/run/block_waits.h"
#include "analysis/run/loading.h"
#include "analysis/run/pipeline.h"
#include "analysis/run/slow_ranks.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using energy::Span;

constexpr std::size_t most_points = 400;  // of a curve over the run

Span span_of_rank(const Rank& rank, const Run& run) {
  for (const Node& node : run.nodes)
    if (node.machine.node == rank.node) return node.account.span;
  return run.whole.span;
}

/// Returns the places of the ranks that share a source: those that compute on its GPU, or else all
/// of its node.
std::vector<int> users_of(const Node& node, std::size_t source, const std::vector<Rank>& ranks,
                          int first_place) {
  std::vector<int> users;
  for (const Gpu& gpu : node.gpus)
    if (std::ranges::contains(gpu.sources, source))
      for (const int place : gpu.ranks)
        if (place >= first_place && place - first_place < std::ssize(ranks))
          users.push_back(place - first_place);
  if (!users.empty()) return users;
  for (std::size_t i = 0; i < ranks.size(); ++i)
    if (!ranks[i].node || ranks[i].node == node.machine.node) users.push_back(int(i));
  return users;
}

/// A simulated device belongs to one rank. A server's has no user.
std::vector<int> user_of_simulated_device(int source, const std::vector<Rank>& ranks) {
  const auto rank = std::ranges::find(ranks, source, &Rank::rank);
  return rank == ranks.end() ? std::vector<int>() : std::vector{int(rank - ranks.begin())};
}

/// Gives each source that counts to ranks, or to `Activity::other_nodes`.
std::vector<EnergyShare> share_sources(const RecordRows& rows, Run& run) {
  Training& training = *run.training;
  std::vector<EnergyShare> shares(training.ranks.size());
  for (const Node& node : run.nodes)
    for (std::size_t source = 0; source < node.curves.size(); ++source) {
      const auto& curve = node.curves[source];
      if (!curve) continue;
      const int number = node.source_numbers[source];
      const std::vector<int> users = run.simulation && number < run.simulation->ranks
                                         ? user_of_simulated_device(number, training.ranks)
                                         : users_of(node, source, training.ranks, rows.first_place);
      const double factor = run.sample_factor(curve->label());
      if (users.empty())
        training.whole[Activity::other_nodes].energy(curve->label()) +=
            curve->between(rows.within_attempt(node.account.span)) * factor;
      for (const int user : users) {
        Rank& rank = training.ranks[std::size_t(user)];
        const std::vector<int>& summed = rows.of(rank).sums.sources;
        const auto sum = std::ranges::find(summed, number) - summed.begin();
        shares[std::size_t(user)].add(curve, factor / double(users.size()), std::size_t(sum));
        rank.metered = true;
      }
    }
  return shares;
}

/// A rank's steps, and as a last entry the time after them.
struct RankSteps {
  std::vector<StepTimes> times = {};
  Seconds waited_in_phases{0};
  Seconds waited_for_start{0};  ///< The members above leave it out.
  Seconds waited_before_that{0};
};

RankSteps steps_of_rank(const ProcessRows& rows, Span run) {
  RankSteps found;
  std::vector<Seconds> ends;
  Seconds before = rows.phases.empty() ? rows.steps.front().seconds : rows.phases.front().begin;
  Seconds waited_in_steps{0};
  for (const store::Step& step : rows.steps) {
    found.times.push_back(
        {.whole = step.seconds - before, .waited = std::max(step.waited, Seconds(0))});
    waited_in_steps += found.times.back().waited;
    ends.push_back(before = step.seconds);
  }
  found.times.emplace_back();
  const auto step_at = [&](Seconds moment) {
    return std::size_t(std::ranges::upper_bound(ends, moment) - ends.begin());
  };
  const auto spread = [&](Seconds StepTimes::* time, Span span) {
    for (std::size_t step = step_at(span.begin); span.begin < span.end; ++step) {
      const Seconds until = step < ends.size() ? std::min(ends[step], span.end) : span.end;
      found.times[step].*time += until - span.begin;
      span.begin = until;
    }
  };
  PhaseFold fold(run, [&](Activity activity, std::string_view, Span span) {
    StepTimes& step = found.times[step_at(span.begin + span.length() / 2)];
    if (activity == Activity::evaluation) step.evaluation += span.length();
    if (activity == Activity::checkpoint) step.checkpoint += span.length();
    if (activity == Activity::stall || activity == Activity::compilation)
      step.whole -= span.length();
    if (activity == Activity::data_wait) spread(&StepTimes::data_wait, span);
    if (activity == Activity::between_steps) spread(&StepTimes::between_steps, span);
    if (is_compute(activity)) spread(&StepTimes::compute, span);
    if (is_waiting(activity)) found.waited_in_phases += span.length();
    found.times.back().whole = std::max(span.end - ends.back(), Seconds(0));
  });
  for (const store::Phase& phase : rows.phases) fold.add(phase);
  found.times.back().waited = std::max(found.waited_in_phases - waited_in_steps, Seconds(0));
  return found;
}

/// Returns the moment at which the last rank began its first phase.
Seconds latest_start(const RecordRows& rows, const Training& training) {
  Seconds latest{0};
  for (const Rank& rank : training.ranks)
    if (const auto& phases = rows.of(rank).phases; !phases.empty())
      latest = std::max(latest, phases.front().begin);
  return latest;
}

void set_start_wait_apart(std::size_t number, Seconds waited, RankSteps& steps) {
  steps.times[number].whole -= waited;
  steps.times[number].waited -= waited;
  steps.waited_in_phases -= waited;
  steps.waited_for_start = waited;
  for (std::size_t i = 0; i < number; ++i) steps.waited_before_that += steps.times[i].waited;
}

/// Takes the waiting for the last rank's start out of the step in which that rank began. Only a
/// long wait counts, so neither jitter nor a node's wrong clock makes one up.
void set_late_start_apart(const ProcessRows& rows, Seconds latest, RankSteps& steps) {
  constexpr Seconds shortest{0.25};
  const auto number = std::size_t(
      std::ranges::upper_bound(rows.steps, latest, {}, &store::Step::seconds) - rows.steps.begin());
  if (rows.phases.empty() || number == rows.steps.size()) return;
  const StepTimes& step = steps.times[number];
  const Seconds waited =
      std::min({latest - rows.phases.front().begin, step.waited, steps.waited_in_phases});
  const std::size_t middle = rows.steps.size() / 2;
  const Seconds usual_step = steps.times[middle].own() / double(rows.steps[middle].count);
  if (waited > std::max(shortest, usual_step)) set_start_wait_apart(number, waited, steps);
}

/// A trace's matched collectives show exactly what a rank waited for.
void divide_traced_waits(const RecordRows& rows, const Run& run, const Rank& rank,
                         RankSteps& steps) {
  const std::string key = fmt::format("process.{}.seen.start_wait_seconds", rank.process);
  if (const Seconds waited(number_setting(rows.record, key).value_or(0)); waited > Seconds(0))
    set_start_wait_apart(0, std::min({waited, steps.times[0].waited, steps.waited_in_phases}),
                         steps);
  if (const auto share = transfer_share(run, rank))
    for (StepTimes& step : steps.times) step.transfer = step.waited * *share;
}

void insert_late_start(const RankSteps& steps, std::vector<Wait>& waits) {
  if (steps.waited_for_start <= Seconds(0)) return;
  if (waits.empty()) waits.push_back({Activity::wait_unknown, steps.waited_in_phases});
  Seconds before = std::min(steps.waited_before_that, steps.waited_in_phases);
  auto place = waits.begin();
  for (; place + 1 != waits.end() && place->time <= before; ++place) before -= place->time;
  place->time -= before;
  waits.insert(place, {{place->cause, before}, {Activity::wait_start, steps.waited_for_start}});
}

/// The waits of a rank in the order of time, and in each step those for other ranks' pauses.
struct RankWaits {
  std::vector<Wait> waits = {};
  std::vector<Seconds> for_pauses = {};

  void add(std::size_t step, Wait wait) {
    if (wait.time > Seconds(0)) waits.push_back(wait);
    if (is_pause(wait.cause)) for_pauses[step] += wait.time;
  }
};

/// Whether the n-th steps of the ranks belong together. The last steps of a killed run are missing
/// on some ranks.
bool ranks_keep_in_step(const Training& training) {
  constexpr double nearly_all = 0.9;
  const auto fewest = std::ranges::min_element(training.ranks, {}, &Rank::steps)->steps;
  return training.ranks.size() > 1 && !training.doubt && !training.setup.has_speeds &&
         double(fewest + 1) >= nearly_all * double(training.steps);
}

void explain_each_step(const RecordRows& rows, const Training& training,
                       std::span<const RankSteps> ranks, std::span<RankWaits> waits) {
  const auto [fewest, most] = std::ranges::minmax_element(
      ranks, {}, [](const RankSteps& rank) { return rank.times.size(); });
  const std::size_t together =
      fewest->times.size() - (fewest->times.size() < most->times.size() ? 1 : 0);
  const bool have_own_pace = !training.servers.empty() || !training.setup.unused_speeds_key.empty();
  const auto pace = have_own_pace ? WaitFold::Pace::own : WaitFold::Pace::common;
  std::vector<const store::ProcessSums*> sums;
  for (const Rank& rank : training.ranks) sums.push_back(&rows.of(rank).sums);
  const std::vector<store::StepBlock>& blocks = sums.front()->blocks;
  std::optional<BlockWaitFold> block_fold;
  if (rows.is_summed && sums.front()->block_steps > 1) block_fold.emplace(sums, pace);
  WaitFold fold(ranks.size(), pace);
  for (std::size_t i = 0; i < ranks.size(); ++i)
    fold.allow_head_start(i, ranks[i].times.front().waited);
  std::vector<StepTimes> step(ranks.size());
  for (std::size_t number = 0; number < together; ++number) {
    for (std::size_t i = 0; i < ranks.size(); ++i) step[i] = ranks[i].times[number];
    const auto take = [&](std::size_t rank, Wait wait) { waits[rank].add(number, wait); };
    if (training.is_pipeline)
      divide_pipeline_waits(step, take);
    else if (block_fold)
      block_fold->add(step, number < blocks.size() ? blocks[number].steps : 0, take);
    else
      fold.add(step, take);
  }
}

/// The trainer's ranks begin and end together, however many steps each takes. So their whole run
/// can count as one step.
void explain_whole_run(std::span<const RankSteps> ranks, std::span<RankWaits> waits) {
  std::vector<StepTimes> sums(ranks.size());
  for (std::size_t i = 0; i < ranks.size(); ++i)
    for (const StepTimes& step : ranks[i].times) sums[i] += step;
  std::vector<std::vector<Wait>> causes(ranks.size());
  WaitFold(ranks.size(), WaitFold::Pace::own).add(sums, [&](std::size_t rank, Wait wait) {
    causes[rank].push_back(wait);
  });
  for (std::size_t i = 0; i < ranks.size(); ++i)
    for (std::size_t step = 0; step < ranks[i].times.size(); ++step)
      for (const auto [cause, time] : causes[i])
        waits[i].add(step, {cause, ranks[i].times[step].waited * (time / sums[i].waited)});
}

std::vector<RankWaits> explain_waits(const RecordRows& rows, std::span<const RankSteps> ranks,
                                     const Run& run) {
  std::vector<RankWaits> waits(ranks.size());
  for (std::size_t i = 0; i < ranks.size(); ++i) waits[i].for_pauses.resize(ranks[i].times.size());
  if (ranks_keep_in_step(*run.training) && rows.record.setting("load_balancing") != "dynamic")
    explain_each_step(rows, *run.training, ranks, waits);
  else if (!run.is_program())
    explain_whole_run(ranks, waits);
  // A record's steps and phases may end at different moments, and the phases decide.
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    Seconds explained{0};
    for (const Wait& wait : waits[i].waits) explained += wait.time;
    for (Wait& wait : waits[i].waits) wait.time *= ranks[i].waited_in_phases / explained;
    insert_late_start(ranks[i], waits[i].waits);
  }
  return waits;
}

void attribute_rank(const RecordRows& rows, const Run& run, const EnergyShare& share,
                    std::span<const Wait> waits, Rank& rank) {
  const ProcessRows& own = rows.of(rank);
  const Seconds settled = run.settled ? run.settled->span.begin : own.steps.front().seconds;
  for (const Steps& steps : own.steps)
    rank.settled_steps += steps.seconds > settled ? steps.count : 0;
  const std::vector<Span>& windows = run.training->windows;
  rank.timeline.resize(windows.size());
  std::size_t row = 0;
  const auto add = [&](Activity activity, std::string_view phase, Span span) {
    const bool is_summed = rows.is_summed && !phase.empty();
    const Cost cost =
        is_summed ? share.cost_of(span, own.summed[row].joules,
                                  span.length() / (own.phases[row].end - own.phases[row].begin))
                  : share.cost_of(span);
    if (!rank.start_up && (activity == Activity::data_wait || is_compute(activity)))
      rank.start_up = span.begin - run.whole.span.begin;
    if (is_summed) span = own.summed[row].block;
    const auto within = [&](Span limits) {
      const Span part = span.within(limits);
      if (part.length() == span.length()) return cost;
      return is_summed ? cost * (part.length() / span.length()) : share.cost_of(part);
    };
    rank.whole[activity] += cost;
    if (activity == Activity::custom) rank.custom_phases[std::string(phase)] += cost;
    if (span.end > settled) rank.settled[activity] += within({settled, span.end});
    for (auto window = std::ranges::upper_bound(windows, span.begin, {}, &Span::end);
         window != windows.end() && window->begin < span.end; ++window)
      rank.timeline[std::size_t(window - windows.begin())][activity] += within(*window);
  };
  PhaseFold fold(rows.within_attempt(span_of_rank(rank, run)), add);
  for (const Wait& wait : waits) fold.expect(wait);
  for (; row < own.phases.size(); ++row) fold.add(own.phases[row]);
  fold.finish();
}

/// Readings cannot resolve short phases, but a simulation knows what computing adds to the power.
/// Only the rest of the steps' energy is shared by time.
void charge_simulated_computing(double extra_watts, Attribution& costs) {
  const Cost steps = costs.sum(is_in_step);
  const double computing = costs.sum(is_compute).time.count();
  if (computing <= 0) return;
  const double extra = std::min(extra_watts, steps.simulated.value / computing);
  const double shared = (steps.simulated.value - extra * computing) / steps.time.count();
  for (const ActivityNames& names : activities)
    if (Cost& cost = costs[names.activity]; is_in_step(names.activity))
      cost.simulated = base::Watts{shared + (is_compute(names.activity) ? extra : 0)} * cost.time;
}

/// A timeline shows the rank's own power, and not that of the ranks for which it stands.
void unscale_timeline(const Run& run, Rank& rank) {
  for (const energy::Label label : labels)
    if (const double factor = run.sample_factor(label); factor > 1)
      for (Attribution& window : rank.timeline)
        for (const ActivityNames& names : activities)
          window[names.activity].energy(label).value /= factor;
}

void count_pauses(const ProcessRows& rows, std::span<const StepTimes> times, Rank& rank) {
  rank.evaluations = times.back().evaluation > Seconds(0) ? 1 : 0;
  rank.checkpoints = times.back().checkpoint > Seconds(0) ? 1 : 0;
  for (const store::StepBlock& block : rows.sums.blocks) {
    rank.evaluations += block.evaluations;
    rank.checkpoints += block.checkpoints;
  }
}

std::vector<StepGroup> step_groups(const ProcessRows& rows, const RankSteps& steps,
                                   const RankWaits& waits) {
  const std::size_t skipped =
      rows.phases.empty() ? 1 : 0;  // Only a phase tells when the first step began.
  const std::size_t count = rows.steps.size() - skipped, points = std::min(count, most_points);
  std::vector<StepGroup> groups;
  for (std::size_t point = 0; point < points; ++point) {
    const std::size_t begin = skipped + point * count / points,
                      end = skipped + (point + 1) * count / points;
    const std::int64_t before = groups.empty() ? std::int64_t(skipped) : groups.back().last_step;
    StepGroup group{before, rows.steps[end - 1].seconds, Seconds(0), Seconds(0)};
    for (std::size_t i = begin; i < end; ++i) group.last_step += rows.steps[i].count;
    for (std::size_t i = begin; i < end; ++i) {
      const Seconds time = std::max(
          Seconds(0), steps.times[i].whole - steps.times[i].paused() - waits.for_pauses[i]);
      group.mean += time / double(group.last_step - before);
      group.longest =
          std::max(group.longest, rows.steps[i].count > 1 ? rows.sums.blocks[i].longest : time);
    }
    groups.push_back(group);
  }
  return groups;
}

/// The longest later step is the measure, so that nothing that comes again counts as warm-up.
Cost warm_up_of(const ProcessRows& rows, const RankSteps& steps, const Rank& rank) {
  constexpr Seconds least{0.25};  // Shorter phases are merged across steps.
  constexpr std::int64_t fewest_steps = 3;
  const Cost later = rank.settled.sum(is_in_step);
  if (rank.settled_steps < fewest_steps || later.time <= Seconds(0)) return {};
  Seconds longest = later.time / double(rank.settled_steps);
  for (std::size_t i = 1; i < rows.steps.size(); ++i)
    longest =
        std::max(longest, rows.steps[i].count > 1 ? rows.sums.blocks[i].longest
                                                  : steps.times[i].whole - steps.times[i].paused());
  Cost excess = rank.whole.sum(is_in_step) + later * -(1 + longest / later.time);
  for (const energy::Label label : labels)
    excess.energy(label) = std::max(excess.energy(label), base::Joules{});
  return excess.time > least ? excess : Cost();
}

/// Returns the first step, and the mean step in each of 200 equal parts of the others, if `steps`
/// are blocks; else all steps. `sums` has one entry for each of `steps`, and maybe more.
template <class Sum>
std::vector<Sum> of_equal_weight(std::vector<Sum> sums, std::span<const Steps> steps) {
  constexpr std::size_t parts = 200;
  sums.resize(steps.size());
  double count = 0, done = 0;
  for (const Steps& block : steps.subspan(1)) count += double(block.count);
  if (count < double(steps.size())) return sums;
  std::vector<Sum> means(1 + parts);
  means.front() = sums.front();
  for (std::size_t i = 1; i < steps.size(); ++i) {
    const auto length = double(steps[i].count);
    const double from = done / count * parts, to = (done += length) / count * parts;
    for (auto part = std::size_t(from); double(part) < to; ++part)
      means.at(1 + part) +=
          sums[i] * ((std::min(to, double(part + 1)) - std::max(from, double(part))) / length);
  }
  return means;
}

/// A record merges short phases, and neighbouring steps share their disturbances: hence blocks.
std::vector<double> paces_of(std::span<const StepTimes> times, std::span<const double> samples) {
  constexpr std::size_t most_blocks = 10;
  const std::size_t count = samples.size() - 1, blocks = std::min(count, most_blocks);
  std::vector<double> paces;
  for (std::size_t block = 0; block < blocks; ++block) {
    double done = 0, seconds = 0;
    for (std::size_t i = 1 + block * count / blocks; i <= (block + 1) * count / blocks; ++i) {
      done += samples[i];
      seconds += (times[i].data_wait + times[i].compute).count();
    }
    if (done > 0) paces.push_back(seconds / done);
  }
  return paces;
}

/// Every stage of the trainer's pipeline computes all samples of a step, but only the last one
/// records them.
void add_paces(const RecordRows& rows, std::span<const RankSteps> steps, Training& training) {
  const bool in_stages = store::has_bubble(rows.stages);
  std::map<std::int64_t, double> batches;
  std::map<int, double> samples_of_rank, samples_of_stage;
  for (const Rank& rank : in_stages ? std::span(training.ranks) : std::span<Rank>()) {
    for (const store::Step& step : rows.of(rank).steps) batches[step.step] += double(step.samples);
    samples_of_rank[rank.rank] =
        double(store::work_in(rows.record, rank.rank, *rank.stage).samples);
    samples_of_stage[*rank.stage] += samples_of_rank[rank.rank];
  }
  for (std::size_t i = 0; i < steps.size(); ++i) {
    Rank& rank = training.ranks[i];
    std::vector<double> samples;
    const std::vector<Steps>& own = rows.of(rank).steps;
    for (const Steps& step : own)
      if (in_stages)
        samples.push_back(batches[step.step] * samples_of_rank[rank.rank] /
                          std::max(1.0, samples_of_stage[*rank.stage]));
      else
        samples.push_back(double(training.paces_are_per_step ? step.count : step.samples));
    rank.computed_samples = std::accumulate(samples.begin(), samples.end(), 0.0);
    if (!rows.of(rank).phases.empty())
      rank.paces = paces_of(of_equal_weight(steps[i].times, own), of_equal_weight(samples, own));
  }
}

}  // namespace

std::vector<Span> windows_of(const Run& run, std::size_t ranks) {
  constexpr std::size_t most_of_all_ranks = 32768, fewest = 20;
  const std::size_t count = std::clamp(most_of_all_ranks / ranks, fewest, most_points);
  Span all = run.whole.span;
  for (const Node& node : run.nodes) all.end = std::max(all.end, node.account.span.end);
  const auto edge = [&](std::size_t i) {
    return all.begin + all.length() * (double(i) / double(count));
  };
  std::vector<Span> windows;
  for (std::size_t i = 0; i < count && all.length() > Seconds(0); ++i)
    windows.push_back({edge(i), edge(i + 1)});
  return windows;
}

void load_attribution(const RecordRows& rows, Run& run) {
  Training& training = *run.training;
  const std::vector<EnergyShare> shares = share_sources(rows, run);
  std::vector<RankSteps> steps;
  const Seconds latest = latest_start(rows, training);
  for (const Rank& rank : training.ranks) {
    steps.push_back(steps_of_rank(rows.of(rank), rows.within_attempt(span_of_rank(rank, run))));
    if (run.trace)
      divide_traced_waits(rows, run, rank, steps.back());
    else
      set_late_start_apart(rows.of(rank), latest, steps.back());
  }
  const std::vector<RankWaits> waits = explain_waits(rows, steps, run);
  add_paces(rows, steps, training);
  std::vector<std::vector<StepTimes>> times;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    Rank& rank = training.ranks[i];
    const ProcessRows& own = rows.of(rank);
    attribute_rank(rows, run, shares[i], waits[i].waits, rank);
    if (const auto watts = number_setting(rows.record, "rehearsal.computing_watts_above_idle"))
      for (Attribution* costs : {&rank.whole, &rank.settled})
        charge_simulated_computing(*watts, *costs);
    training.whole += rank.whole;
    if (run.sample) unscale_timeline(run, rank);
    if (run.is_command()) training.warm_up += warm_up_of(own, steps[i], rank);
    count_pauses(own, steps[i].times, rank);
    if (training.step_times.empty() && rank.steps >= training.steps)
      training.step_times = step_groups(own, steps[i], waits[i]);
    times.push_back(of_equal_weight(std::move(steps[i].times), own.steps));
  }
  find_slow_ranks(times, training);
  if (run.trace && training.slow_ranks.empty()) find_late_rank(*run.trace, times, training);
}

}  // namespace parajoule::run
