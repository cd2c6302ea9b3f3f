#include "metering/measure/training.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "metering/measure/settings.h"
#include "metering/measure/sharing.h"

namespace parajoule::measure {
namespace {

using energy::Span;
using Spans = std::map<std::string, std::vector<Span>>;
using base::Joules;
using base::Seconds;

// Why the ranks of a training waited for each other, and whether one of them is slow.

/// A rank's time from the end of one step to the end of the next.
struct StepTimes {
  base::Seconds whole{0};
  base::Seconds waited{0};  ///< for other ranks
  base::Seconds evaluation{0};
  base::Seconds checkpoint{0};
};

using Steps = std::vector<StepTimes>;

/// Whether the n-th steps of the ranks belong together. The last steps of a killed run are missing
/// on some ranks.
bool in_step(std::span<const TrainingRank> ranks) {
  constexpr double nearly_all = 0.9;
  const auto [fewest, most] = std::ranges::minmax(ranks, {}, &TrainingRank::steps);
  return ranks.size() > 1 && !doubt_about(ranks) &&
         double(fewest.steps + 1) >= nearly_all * double(most.steps);
}

/// Divides what the ranks waited in one step. Waiting for a pause is added to a rank's own pause,
/// so that no pause is charged twice.
void explain_step(std::span<TrainingRank> ranks, std::vector<StepTimes>& step) {
  const StepTimes last = std::ranges::min(step, {}, &StepTimes::waited);
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    Seconds left = step[i].waited;
    const auto charge = [&](Cause cause, Seconds most) {
      const Seconds time = std::clamp(most, Seconds(0), left);
      ranks[i].waits[cause] += time;
      left -= time;
      return time;
    };
    charge(Cause::network, last.waited);
    step[i].evaluation += charge(Cause::evaluation, last.evaluation - step[i].evaluation);
    step[i].checkpoint += charge(Cause::checkpoint, last.checkpoint - step[i].checkpoint);
    charge(Cause::slow_rank, left);
  }
}

/// Whether a pause has put a rank behind, and the others have gone on, as they do in local steps.
bool has_pause_to_wait_for(const std::vector<StepTimes>& step) {
  const auto paused = [](const StepTimes& rank) { return rank.evaluation + rank.checkpoint; };
  const auto [ahead, behind] = std::ranges::minmax(step, {}, paused);
  const Seconds pause = paused(behind) - paused(ahead);
  return pause > Seconds(0) && behind.whole - ahead.whole > pause / 2;
}

/// Scales the parts to the time of the phase: a record's steps and phases may end at different
/// moments.
void fit_to_phase(TrainingRank& rank, Cause otherwise) {
  const auto phase = rank.times.find(std::string(waiting_phase));
  const Seconds all = phase == rank.times.end() ? Seconds(0) : phase->second;
  Seconds explained{0};
  for (const auto& [cause, time] : rank.waits) explained += time;
  if (explained <= Seconds(0)) rank.waits = {{otherwise, all}};
  if (explained > Seconds(0))
    for (auto& [cause, time] : rank.waits) time *= all / explained;
  std::erase_if(rank.waits, [](const auto& wait) { return wait.second <= Seconds(0); });
}

struct Block {
  Seconds whole{0};  ///< of a mean step, without pauses
  Seconds own{0};    ///< and without waiting
};

/// One of `blocks` equal parts of the steps after the first.
Block block_of(const Steps& steps, std::size_t block, std::size_t blocks) {
  const std::size_t count = steps.size() - 2;
  const std::size_t begin = 1 + count * block / blocks;
  const std::size_t end = 1 + count * (block + 1) / blocks;
  Block mean;
  for (std::size_t i = begin; i < end; ++i) {
    const Seconds whole = steps[i].whole - steps[i].evaluation - steps[i].checkpoint;
    mean.whole += whole / double(end - begin);
    mean.own += (whole - steps[i].waited) / double(end - begin);
  }
  return mean;
}

/// The mean of all ranks but one.
Seconds own_of_others(std::span<const Steps> times, std::size_t but, std::size_t block,
                      std::size_t blocks) {
  Seconds sum{0};
  for (std::size_t i = 0; i < times.size(); ++i)
    if (i != but) sum += block_of(times[i], block, blocks).own;
  return sum / double(times.size() - 1);
}

/// Of at least `heads` in so many tosses of a fair coin.
double chance_of(std::size_t heads, std::size_t tosses) {
  double ways = 1;
  double sum = 0;
  for (std::size_t tails = 0; tails + heads <= tosses; ++tails) {
    sum += ways;
    ways *= double(tosses - tails) / double(tails + 1);
  }
  return sum / std::exp2(double(tosses));
}

/// The phase in which a step of `slow` exceeds those of the others most.
std::string slowest_phase(std::span<const TrainingRank> ranks, const TrainingRank& slow) {
  std::map<std::string, Seconds> beyond;
  for (const TrainingRank& rank : ranks) {
    const double weight = &rank == &slow ? 1 : -1 / double(ranks.size() - 1);
    for (const auto& [phase, time] : rank.times)
      if (is_of_step(phase) && phase != waiting_phase)
        beyond[phase] += time * weight / double(rank.steps);
  }
  const auto most = std::ranges::max_element(beyond, {}, [](auto& each) { return each.second; });
  return most == beyond.end() ? std::string(other_phase) : most->first;
}

/// The steps of one rank, and as a last entry the time after them. `steps` is not empty; both are
/// in the order of time.
std::vector<StepTimes> step_times(std::span<const store::Phase* const> phases,
                                  std::span<const store::Step* const> steps) {
  std::vector<StepTimes> times;
  base::Seconds last = phases.empty() ? steps.front()->seconds : phases.front()->begin;
  base::Seconds waited_later{0};
  for (const store::Step* step : steps) {
    times.push_back({.whole = step->seconds - last, .waited = step->waited});
    last = step->seconds;
    waited_later -= step->waited;
  }
  times.emplace_back();
  for (const store::Phase* phase : phases) {
    const base::Seconds length = phase->end - phase->begin;
    const auto next = std::ranges::lower_bound(steps, phase->begin + length / 2, {},
                                               [](const auto* step) { return step->seconds; });
    StepTimes& step = times[std::size_t(next - steps.begin())];
    if (phase->name == "evaluation") step.evaluation += length;
    if (phase->name == "checkpoint") step.checkpoint += length;
    if (phase->name == waiting_phase) waited_later += length;
  }
  times.back().waited = std::max(waited_later, base::Seconds(0));
  return times;
}

/// Sets `waits` of each rank; `times` has the same order. No clocks of different nodes are
/// compared: in each step, the rank that waits least has waited only for the network, and the
/// others have also waited for that rank. That needs all ranks, and ranks that keep in step.
void explain_waiting(std::span<TrainingRank> ranks, std::span<const std::vector<StepTimes>> times) {
  const bool pipeline = is_pipeline(ranks);
  if (!pipeline && in_step(ranks)) {
    const auto [fewest, most] = std::ranges::minmax(ranks, {}, &TrainingRank::steps);
    const auto together = std::size_t(fewest.steps) + (fewest.steps == most.steps ? 1 : 0);
    std::vector<StepTimes> step(ranks.size());
    for (std::size_t number = 0; number < together; ++number) {
      if (!has_pause_to_wait_for(step)) std::ranges::fill(step, StepTimes{});
      for (std::size_t i = 0; i < ranks.size(); ++i) {
        const StepTimes& next = times[i][number];
        step[i] = {step[i].whole + next.whole, next.waited, step[i].evaluation + next.evaluation,
                   step[i].checkpoint + next.checkpoint};
      }
      explain_step(ranks, step);
    }
  }
  for (TrainingRank& rank : ranks) fit_to_phase(rank, pipeline ? Cause::pipeline : Cause::unknown);
}

/// The rank with the longest steps, apart from waiting and pauses, if a sign test confirms it. The
/// steps after the first are cut into 10 to 20 blocks, because neighbouring steps share their
/// disturbances. In a block, the rank is slow if it exceeds the mean of the others by 5 % of a
/// step. Chance must give any rank so many such blocks in fewer than 1 % of the runs.
std::optional<SlowRank> slow_rank(std::span<const TrainingRank> ranks,
                                  std::span<const std::vector<StepTimes>> times) {
  constexpr std::size_t fewest_blocks = 10;
  constexpr std::size_t most_blocks = 20;
  constexpr double margin = 0.05;
  constexpr double level = 0.01;
  const auto steps = std::size_t(std::ranges::min(ranks, {}, &TrainingRank::steps).steps);
  if (ranks.size() < 2 || steps <= fewest_blocks) return {};
  const std::size_t blocks = std::min(steps - 1, most_blocks);
  const auto own = [](const Steps& each) { return block_of(each, 0, 1).own; };
  const auto slow = std::size_t(std::ranges::max_element(times, {}, own) - times.begin());
  std::size_t slower = 0;
  for (std::size_t i = 0; i < blocks; ++i) {
    const Block block = block_of(times[slow], i, blocks);
    if (block.own - own_of_others(times, slow, i, blocks) > margin * block.whole) ++slower;
  }
  if (chance_of(slower, blocks) * double(ranks.size()) >= level) return {};
  return SlowRank{.rank = ranks[slow].rank,
                  .step = own(times[slow]),
                  .others = own_of_others(times, slow, 0, 1),
                  .phase = slowest_phase(ranks, ranks[slow])};
}

/// The spans of one rank in each phase, and around them. `phases` are in the order of time.
Spans spans_of(const std::vector<const store::Phase*>& phases, Span command) {
  Spans spans;
  Seconds last = command.begin;
  const auto add = [&](std::string_view phase, Seconds end) {
    end = std::min(end, command.end);
    if (end > last) spans[std::string(phase)].push_back({last, end});
    last = std::max(last, end);
  };
  for (const store::Phase* phase : phases) {
    add(phase == phases.front() ? start_phase : other_phase, phase->begin);
    add(phase->name, phase->end);
  }
  add(phases.empty() ? other_phase : end_phase, command.end);
  return spans;
}

bool is_own(const energy::Series& series, const TrainingRank& rank) {
  return !rank.gpu.empty() && series.description.covers.find(rank.gpu) != std::string::npos;
}

/// The part of a source's energy that a rank has: of its own GPU, else of what all ranks share.
double part_of(const energy::Series& series, const TrainingRank& rank,
               std::span<const TrainingRank> ranks) {
  int sharing = 0;
  int owners = 0;
  for (const TrainingRank& each : ranks) {
    if (each.node != rank.node) continue;
    ++sharing;
    owners += is_own(series, each) ? 1 : 0;
  }
  if (owners == 0) return 1.0 / sharing;
  return is_own(series, rank) ? 1.0 / owners : 0;
}

void add(std::optional<Joules>& sum, Joules energy) { sum = sum.value_or(Joules{}) + energy; }

/// Adds so much of `use` to `sum`.
void add(PhaseUse& sum, const PhaseUse& use, double part) {
  sum.time += use.time * part;
  if (use.measured) add(sum.measured, *use.measured * part);
  if (use.modelled) add(sum.modelled, *use.modelled * part);
}

class Accounting {
 public:
  Accounting(std::span<const TrainingRank> ranks,
             const std::map<int, std::vector<energy::Series>>& series,
             const std::map<int, const energy::NodeAccount*>& nodes)
      : ranks_(ranks), series_(series), nodes_(nodes) {}

  /// What this rank took in one phase.
  PhaseUse use_of(const TrainingRank& rank, const std::vector<Span>& spans) const {
    PhaseUse use{.phase = {}};
    for (const Span& span : spans) use.time += span.length();
    const std::vector<energy::Series>& series = series_.at(rank.node);
    const std::vector<energy::SourceAccount>& sources = nodes_.at(rank.node)->sources;
    for (std::size_t i = 0; i < std::min(series.size(), sources.size()); ++i) {
      const double part = sources[i].counts ? part_of(series[i], rank, ranks_) : 0;
      if (part <= 0) continue;
      const auto energy = energy::account(series[i], spans).energy;
      if (!energy) continue;
      const bool measured = sources[i].description.label == energy::Label::measured;
      add(measured ? use.measured : use.modelled, *energy * part);
    }
    return use;
  }

 private:
  std::span<const TrainingRank> ranks_;
  const std::map<int, std::vector<energy::Series>>& series_;
  const std::map<int, const energy::NodeAccount*>& nodes_;
};

void add_steps(std::span<const store::Step> steps, std::vector<TrainingRank>& ranks) {
  std::map<int, TrainingRank*> by_process;
  for (TrainingRank& rank : ranks) by_process[rank.process] = &rank;
  for (const store::Step& step : steps)
    if (const auto rank = by_process.find(step.rank); rank != by_process.end()) {
      ++rank->second->steps;
      rank->second->samples += step.samples;
    }
}

/// In the order in which phases are shown; those that only the program knows before `other`.
std::vector<PhaseUse> in_order(std::map<std::string, PhaseUse> uses) {
  std::vector<PhaseUse> phases;
  const auto take = [&](std::string_view name) {
    if (auto use = uses.extract(std::string(name))) phases.push_back(std::move(use.mapped()));
  };
  take(start_phase);
  for (const std::string_view name : store::phases) take(name);
  for (const auto& [name, use] : uses)
    if (name != other_phase && name != end_phase) phases.push_back(use);
  take(other_phase);
  take(end_phase);
  return phases;
}

/// The sum over the ranks; 0 if one that has to count does not know its own.
std::int64_t sum_of(std::span<const TrainingRank> ranks, std::int64_t TrainingRank::*count,
                    bool TrainingRank::*has_to) {
  std::int64_t all = 0;
  for (const TrainingRank& rank : ranks) {
    if (rank.*count == 0 && rank.*has_to) return 0;
    all += rank.*count;
  }
  return all;
}

/// The rows of each process, in the order of `moment`.
template <class Row>
std::map<int, std::vector<const Row*>> by_process(std::span<const Row> rows, Seconds Row::*moment) {
  std::map<int, std::vector<const Row*>> all;
  for (const Row& row : rows) all[row.rank].push_back(&row);
  for (auto& [process, own] : all)
    std::ranges::stable_sort(own, {}, [&](const Row* row) { return row->*moment; });
  return all;
}

constexpr std::string_view fact_key = ".seen.";

}  // namespace

PerStep per_step_in(const std::vector<store::Setting>& settings) {
  return {.samples = number_in<std::int64_t>(settings, "samples_per_step"),
          .tokens = number_in<std::int64_t>(settings, "tokens_per_step")};
}

std::string_view TrainingRank::fact(std::string_view key) const {
  const auto found = facts.find(key);
  return found == facts.end() ? std::string_view() : found->second;
}

std::int64_t Training::steps() const {
  return std::ranges::max(ranks, {}, &TrainingRank::steps).steps;
}

std::int64_t Training::samples() const {
  return sum_of(ranks, &TrainingRank::samples, &TrainingRank::counts_samples);
}

std::int64_t Training::tokens() const {
  return sum_of(ranks, &TrainingRank::tokens, &TrainingRank::counts_tokens);
}

PhaseUse Training::step() const {
  PhaseUse step{.phase = "step"};
  for (const PhaseUse& use : phases)
    if (is_of_step(use.phase)) add(step, use, 1 / double(steps()));
  for (const auto& [cause, use] : waiting)
    if (cause == Cause::evaluation || cause == Cause::checkpoint)
      add(step, use, -1 / double(steps()));
  step.time /= double(ranks.size());
  return step;
}

Seconds Training::loop() const {
  Seconds time{0};
  for (const PhaseUse& use : phases)
    if (use.phase != start_phase && use.phase != end_phase) time += use.time;
  return time / double(ranks.size());
}

bool is_pipeline(std::span<const TrainingRank> ranks) {
  return std::ranges::any_of(ranks, [](const auto& rank) { return rank.stage.value_or(0) > 0; });
}

std::optional<std::string> doubt_about(std::span<const TrainingRank> ranks) {
  std::set<int> numbers;
  int all = 0;
  for (const TrainingRank& rank : ranks) {
    if (!numbers.insert(rank.rank).second)
      return "has several trainings; measure each with a command of its own";
    all = std::max({all, rank.ranks, rank.rank + 1});
  }
  if (int(ranks.size()) >= all) return {};
  return fmt::format(
      "has only {} of {} ranks; unless the others died early, `parajoule runs merge` joins the "
      "records of all nodes",
      ranks.size(), all);
}

std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings) {
  constexpr std::string_view process = "process.";
  std::map<int, TrainingRank> ranks;
  std::set<int> training;
  for (const store::Setting& setting : settings) {
    if (!setting.key.starts_with(process)) continue;
    const std::string_view key = std::string_view(setting.key).substr(process.size());
    int number = 0;
    const char* const end = std::from_chars(key.data(), key.data() + key.size(), number).ptr;
    const std::string_view what = key.substr(std::size_t(end - key.data()));
    std::int64_t value = 0;
    std::from_chars(setting.value.data(), setting.value.data() + setting.value.size(), value);
    TrainingRank& rank =
        ranks.try_emplace(number, TrainingRank{.process = number, .rank = 0, .node = 0})
            .first->second;
    if (what == ".rank") training.insert(number);
    if (what == ".rank") rank.rank = int(value);
    if (what == ".node") rank.node = int(value);
    if (what == ".ranks") rank.ranks = int(value);
    if (what == ".stage") rank.stage = int(value);
    if (what == ".tokens") rank.tokens = value;
    if (what == ".gpu") rank.gpu = setting.value;
    if (what.starts_with(fact_key)) rank.facts.emplace(what.substr(fact_key.size()), setting.value);
  }
  std::vector<TrainingRank> all;
  all.reserve(training.size());
  for (const int number : training) all.push_back(std::move(ranks.at(number)));
  return all;
}

void add_rank_settings(const TrainingRank& rank, const std::string& origin,
                       std::vector<store::Setting>& settings) {
  const auto set = [&](std::string_view key, const auto& value) {
    settings.push_back(
        {fmt::format("process.{}{}", rank.process, key), fmt::format("{}", value), origin});
  };
  set(".rank", rank.rank);
  if (rank.ranks > 0) set(".ranks", rank.ranks);
  if (!rank.gpu.empty()) set(".gpu", rank.gpu);
  if (rank.stage) set(".stage", *rank.stage);
  if (rank.tokens > 0) set(".tokens", rank.tokens);
  for (const auto& [key, value] : rank.facts) set(std::string(fact_key) + key, value);
}

std::optional<Training> training_of(std::vector<TrainingRank> ranks,
                                    std::span<const store::Phase> phases,
                                    std::span<const store::Step> steps,
                                    const std::map<int, std::vector<energy::Series>>& series,
                                    const std::map<int, const energy::NodeAccount*>& nodes) {
  find_sharing(ranks);
  add_steps(steps, ranks);
  std::erase_if(ranks, [&](const TrainingRank& rank) {
    return rank.steps == 0 || !series.contains(rank.node) || !nodes.contains(rank.node);
  });
  if (ranks.empty()) return {};
  const Accounting accounting(ranks, series, nodes);
  auto phases_of = by_process(phases, &store::Phase::begin);
  auto steps_of = by_process(steps, &store::Step::seconds);
  std::map<std::string, PhaseUse> uses;
  std::map<int, PhaseUse> waited;  // by process
  std::vector<std::vector<StepTimes>> times;
  for (TrainingRank& rank : ranks) {
    times.push_back(step_times(phases_of[rank.process], steps_of[rank.process]));
    for (const auto& [phase, spans] :
         spans_of(phases_of[rank.process], nodes.at(rank.node)->span)) {
      const PhaseUse use = accounting.use_of(rank, spans);
      rank.times[phase] = use.time;
      add(uses.try_emplace(phase, PhaseUse{.phase = phase}).first->second, use, 1);
      if (phase == waiting_phase) waited[rank.process] = use;
    }
  }
  explain_waiting(ranks, times);
  Training training{.ranks = std::move(ranks), .phases = in_order(std::move(uses))};
  for (const TrainingRank& rank : training.ranks)
    for (const auto& [cause, time] : rank.waits)
      add(training.waiting[cause], waited[rank.process], time / waited[rank.process].time);
  training.slow = slow_rank(training.ranks, times);
  return training;
}

}  // namespace parajoule::measure
