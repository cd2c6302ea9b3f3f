// A new finding needs a check here or in diagnose_program.cpp, its place in that file's list, and
// its rows in remedies.cpp. Terminal, page and JSON then show it.

#include "analysis/run/diagnose.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "analysis/run/checks.h"
#include "analysis/run/wording.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

using base::Seconds;

// What several checks share.

std::string on_ranks(const std::vector<int>& ranks) {
  return ranks.empty() ? "" : " on " + numbered("rank", ranks);
}

bool is_among(const Rank& rank, const std::vector<int>& ranks) {
  return ranks.empty() || std::ranges::binary_search(ranks, rank.rank);
}

/// Returns the mean time of some `ranks`, or if there are none of all.
Seconds mean_time(const Training& training, Activity activity, const std::vector<int>& ranks = {}) {
  Seconds sum{0};
  for (const Rank& rank : training.ranks)
    if (is_among(rank, ranks)) sum += rank.whole[activity].time;
  return sum / double(ranks.empty() ? training.ranks.size() : ranks.size());
}

std::string per_step(const Training& training, Seconds time) {
  return terminal::step_time(time / double(training.steps)) + " per step";
}

/// Returns the ranks that spend at least twice as long on an activity as any of the others.
std::vector<int> ranks_that_stand_out(const Training& training, Activity activity) {
  if (training.doubt) return {};
  std::vector<std::pair<Seconds, int>> times;
  for (const Rank& rank : training.ranks) times.emplace_back(rank.whole[activity].time, rank.rank);
  std::ranges::sort(times, std::greater());
  std::vector<int> ranks;
  for (std::size_t i = 0; i + 1 < times.size() && 2 * times[i].first >= times[0].first; ++i) {
    ranks.insert(std::ranges::upper_bound(ranks, times[i].second), times[i].second);
    if (times[i].first > 2 * times[i + 1].first) return ranks;
  }
  return {};
}

/// Returns the part of the activities' time that is not owed to the warm-up, in which loaders
/// start, kernels compile and connections open. It is 1 within the scatter of steps.
double recurring_part(const Training& training, std::initializer_list<Activity> parts,
                      const std::vector<int>& ranks = {}) {
  constexpr double nearly_all = 0.9;
  Seconds recurring{0}, all{0};
  for (const Rank& rank : training.ranks) {
    if (!is_among(rank, ranks)) continue;
    const double scale =
        rank.settled_steps > 0 ? double(rank.steps) / double(rank.settled_steps) : 1;
    for (const Activity activity : parts) {
      recurring += rank.settled[activity].time * scale;
      all += rank.whole[activity].time;
    }
  }
  return recurring >= nearly_all * all ? 1 : recurring / all;
}

/// Makes the finding for what some ranks do, with the waiting that it causes on the others.
Finding delay_by(const Training& training, Activity own, Activity wait) {
  return costing(training, training.whole[own] + training.whole[wait],
                 {.cause = std::string(names_of(own).key),
                  .title = {},
                  .ranks = ranks_that_stand_out(training, own)});
}

std::string waiting_of_others(const Training& training, const Finding& finding, Seconds waited) {
  if (waited < finding.saving->time / 20) return {};
  const std::size_t others = training.ranks.size() - finding.ranks.size();
  return fmt::format(", and {} waited {} for {}",
                     finding.ranks.empty() ? "each rank"
                     : others == 1         ? "the other rank"
                                           : "each other rank",
                     terminal::spoken(waited / double(others)),
                     finding.ranks.empty() ? "the others" : "it");
}

/// Mending some slow ranks shortens a step only to that of the slowest other rank.
void limit_by_other_slow_ranks(const Training& training, Finding& finding) {
  const auto is_mended = [&](const SlowRank& slow) {
    return std::ranges::binary_search(finding.ranks, slow.rank);
  };
  const auto mended = std::ranges::find_if(training.slow_ranks, is_mended);
  const auto other = std::ranges::find_if_not(training.slow_ranks, is_mended);
  if (mended == training.slow_ranks.end() || other == training.slow_ranks.end()) return;
  const Seconds most =
      (mended->step - other->step) * double(training.steps) * double(training.ranks.size());
  if (most >= finding.saving->time) return;
  finding.evidence += fmt::format("; rank {} is slow too, so mend both", other->rank);
  if (most > Seconds(0))
    finding.saving = *finding.saving * (most / finding.saving->time);
  else
    finding.saving.reset();
}

/// Makes the finding for a delay that comes in every step. `subject` begins its evidence.
Finding step_delay_finding(const Training& training, Activity own, Activity wait,
                           std::string_view subject) {
  Finding finding = delay_by(training, own, wait);
  // Under local steps, the waiting for a slow first step comes later, so its cause counts too.
  const double recurring = recurring_part(training, {own}, finding.ranks);
  const double part = std::min(recurring, recurring_part(training, {own, wait}));
  finding = costing(training, *finding.saving * part, finding);
  finding.evidence =
      fmt::format("{} took {}{}", subject,
                  per_step(training, mean_time(training, own, finding.ranks) * recurring),
                  waiting_of_others(training, finding, training.whole[wait].time * part));
  limit_by_other_slow_ranks(training, finding);
  return finding;
}

std::int64_t most_of(const Training& training, std::int64_t Rank::* count) {
  return (*std::ranges::max_element(training.ranks, {}, count)).*count;
}

Finding pause_finding(const Training& training, Activity own, Activity wait, std::int64_t count) {
  Finding finding = delay_by(training, own, wait);
  finding.title = finding.cause + on_ranks(finding.ranks);
  finding.evidence = fmt::format("{} {}{} took {}{}", count, finding.cause, count == 1 ? "" : "s",
                                 terminal::spoken(mean_time(training, own, finding.ranks)),
                                 waiting_of_others(training, finding, training.whole[wait].time));
  return finding;
}

/// Makes the finding for a kind of waiting that no rank's own activity explains.
Finding waiting_finding(const Run& run, Activity wait, const std::string& cause) {
  const Training& training = *run.training;
  const double recurring = recurring_part(training, {wait});
  return costing(
      training, training.whole[wait] * recurring,
      {.cause = cause,
       .title = std::string(names_of(wait).title),
       .evidence = "a rank waited " + per_step(training, mean_time(training, wait) * recurring),
       .remedy = remedy_for(cause, run)});
}

// The checks of the training loop.

std::optional<Finding> check_evaluation(const Run& run) {
  const Training& training = *run.training;
  const Setup& setup = training.setup;
  const std::int64_t count = most_of(training, &Rank::evaluations);
  Finding finding = pause_finding(training, Activity::evaluation, Activity::wait_evaluation, count);
  std::string_view situation = "evaluation";
  if (run.is_command() && !finding.ranks.empty()) situation = "evaluation on some ranks";
  if (run.is_command() && count == 1) situation = "one evaluation";
  if (setup.evaluates_within_epochs) situation = "evaluation within epochs";
  if (setup.evaluated_training_share > 0) {
    situation = "evaluation of the training set";
    finding.saving = *finding.saving * setup.evaluated_training_share;
    finding.evidence += fmt::format("; {:.0f} % of the samples were the training set's",
                                    100 * setup.evaluated_training_share);
  }
  finding.remedy = remedy_for(situation, run);
  if (training.conditions) explain_evaluation(run, finding);
  return finding;
}

std::optional<Finding> check_checkpoint(const Run& run) {
  const std::int64_t count = most_of(*run.training, &Rank::checkpoints);
  Finding finding =
      pause_finding(*run.training, Activity::checkpoint, Activity::wait_checkpoint, count);
  finding.remedy = remedy_for(count == 1 ? "one checkpoint" : "checkpoint", run);
  return finding;
}

/// Works out how many cores would feed the GPU of the trainer's rank that waits most for data.
std::optional<std::string> remedy_by_loader(const Run& run) {
  constexpr int fewest_steps = 5;
  const Rank& rank = *std::ranges::max_element(run.training->ranks, {}, [](const Rank& each) {
    return each.settled[Activity::data_wait].time;
  });
  // Communication gives the loader no time here, because it includes waits for other loaders.
  const Seconds compute = rank.settled.sum(is_compute).time;
  if (!run.trainer.on_gpus || !rank.loader || rank.settled_steps < fewest_steps ||
      compute <= Seconds(0))
    return {};
  const auto [cores, threads, cpu_per_batch] = *rank.loader;
  const double busy_cores = cpu_per_batch * double(rank.settled_steps) / compute;
  const double needed = std::ceil(busy_cores);  // One more core launches kernels.
  if (busy_cores < 0.25 || (needed < cores && needed <= threads))
    return remedy_for("loader has enough cores", run);
  if (needed < cores) return remedy_for("loader lacks threads", run, fmt::to_string(needed));
  const bool lacks_threads = run.training->setup.fixed_loader_threads && threads < needed;
  return remedy_for(lacks_threads ? "loader lacks cores and threads" : "loader lacks cores", run,
                    fmt::format("{} cores instead of {}", needed + 1, cores));
}

std::optional<Finding> check_data_wait(const Run& run) {
  const Training& training = *run.training;
  Finding finding =
      step_delay_finding(training, Activity::data_wait, Activity::wait_data, "waiting for a batch");
  finding.title = "data wait" + on_ranks(finding.ranks);
  // In a pipeline, it is usual that only some stages load.
  const bool is_local = !finding.ranks.empty() && !training.is_pipeline;
  finding.remedy = remedy_by_loader(run).value_or(remedy_for(
      is_local ? "data_wait on some ranks" : "data_wait", run, numbered("rank", finding.ranks)));
  if (run.simulation) finding.remedy = remedy_for("simulated data_wait", run);
  if (training.conditions && finding.saving) explain_data_wait(run, finding);
  return finding;
}

std::optional<Finding> check_between_steps(const Run& run) {
  Finding finding = step_delay_finding(*run.training, Activity::between_steps,
                                       Activity::wait_between_steps, "work outside all phases");
  finding.title = "time between steps" + on_ranks(finding.ranks);
  finding.remedy = remedy_for("between_steps", run);
  if (run.training->conditions) name_costliest_line(run, finding);
  return finding;
}

std::optional<Finding> check_network(const Run& run) {
  const Training& training = *run.training;
  if (training.ranks.size() + training.servers.size() < 2) return {};
  Finding finding = waiting_finding(run, Activity::wait_network, "network");
  finding.evidence += " beyond what late ranks explain";
  if (training.setup.could_overlap) finding.remedy = remedy_for("network without overlap", run);
  if (training.conditions) explain_network(run, finding);
  return finding;
}

/// Returns the cost of a pipeline's loss in each step, at the power of its waiting. A first step
/// alone says nothing of a longer run.
Cost cost_in_pipeline(const Training& training, Seconds loss) {
  const Cost waited = training.whole[Activity::wait_pipeline];
  if (waited.time <= Seconds(0) || most_of(training, &Rank::settled_steps) == 0) return {};
  Seconds time{0};
  for (const Rank& rank : training.ranks) time += loss * double(rank.steps);
  return waited * (std::min(time, training.whole.sum(is_in_step).time) / waited.time);
}

std::optional<Finding> check_pipeline_bubble(const Run& run) {
  const Training& training = *run.training;
  if (!training.pipeline) return {};
  const Seconds bubble = training.pipeline->bubble;
  return costing(
      training, cost_in_pipeline(training, bubble),
      {.cause = "pipeline_bubble",
       .title = "pipeline bubble",
       .evidence = fmt::format("even the busiest stage waited {} per step: for the pipeline to "
                               "fill and drain, and for messages",
                               terminal::step_time(bubble)),
       .remedy = remedy_for("pipeline_bubble", run)});
}

std::optional<Finding> check_long_stage(const Run& run) {
  const Training& training = *run.training;
  if (!training.pipeline || training.pipeline->long_stages.empty()) return {};
  const PipelineLosses& losses = *training.pipeline;
  const std::string stages = numbered("stage", losses.long_stages);
  Finding finding{.cause = "long_stage",
                  .title = "long " + stages,
                  .evidence = fmt::format("the longest stage computes {} per step, the others {}",
                                          terminal::step_time(losses.longest),
                                          terminal::step_time(losses.other_stages)),
                  .remedy = remedy_for("long_stage", run, stages)};
  for (const Rank& rank : training.ranks)
    if (std::ranges::binary_search(losses.long_stages, rank.stage.value_or(0)))
      finding.ranks.push_back(rank.rank);
  if (finding.ranks.size() == losses.long_stages.size())
    finding.evidence += "; without a replica, a slow device would look the same";
  return costing(training, cost_in_pipeline(training, losses.unequal_stages), finding);
}

std::optional<Finding> check_unknown_wait(const Run& run) {
  Finding finding = waiting_finding(run, Activity::wait_unknown, "unknown_wait");
  finding.evidence += "; the cause shows only if all ranks are recorded, and keep in step";
  return finding;
}

// Slow ranks, and the GPUs that may explain them.

/// A limit that all GPUs have is somebody's choice, and makes no rank wait.
std::vector<const Gpu*> gpus_with_lower_limit(const Run& run) {
  std::optional<base::Watts> highest;
  for (const Gpu* gpu : run.gpus(&Gpu::counts)) highest = std::max(highest, gpu->limit);
  return run.gpus([&](const Gpu& gpu) {
    return gpu.counts() && gpu.has_lowered_limit() && gpu.limit < highest;
  });
}

std::vector<int> ranks_on(const Run& run, const std::vector<const Gpu*>& gpus) {
  std::set<int> ranks;
  for (const Gpu* gpu : gpus)
    for (const int place : gpu->ranks) ranks.insert(run.training->ranks[std::size_t(place)].rank);
  return {ranks.begin(), ranks.end()};
}

enum class Slowness : std::uint8_t { heat, hardware, power_limit, unexplained };

/// Returns the slow ranks that compute longer than the others, whatever else delays them.
std::vector<SlowRank> slow_at_computing(const Training& training) {
  const auto computing = [](const Rank& rank) {
    return rank.whole.sum(is_compute).time / double(rank.steps);
  };
  std::set<int> slow_ranks;
  for (const SlowRank& slow : training.slow_ranks) slow_ranks.insert(slow.rank);
  std::map<int, std::pair<Seconds, double>> others;  // the sum and their number, by stage
  for (const Rank& rank : training.ranks) {
    if (slow_ranks.contains(rank.rank)) continue;
    others[rank.stage.value_or(0)].first += computing(rank);
    ++others[rank.stage.value_or(0)].second;
  }
  std::vector<SlowRank> ranks = training.slow_ranks;
  std::erase_if(ranks, [&](const SlowRank& slow) {
    const Rank& rank = *std::ranges::find(training.ranks, slow.rank, &Rank::rank);
    const auto [sum, count] = others[rank.stage.value_or(0)];
    return !is_compute(slow.activity) && computing(rank) - sum / count <= least_share * slow.step;
  });
  return ranks;
}

/// Returns the ranks that compute too slowly, by the reason. The slowest comes first.
std::map<Slowness, std::vector<SlowRank>> stragglers_of(const Run& run) {
  std::map<Slowness, std::vector<SlowRank>> stragglers;
  if (!run.training) return stragglers;
  const std::vector<int> hot = ranks_on(run, run.gpus(is_slowed_by_heat));
  const std::vector<int> braked = ranks_on(run, run.gpus(is_slowed_by_hardware));
  const std::vector<int> limited = ranks_on(run, gpus_with_lower_limit(run));
  for (const SlowRank& slow : slow_at_computing(*run.training)) {
    Slowness reason = Slowness::unexplained;
    if (std::ranges::binary_search(limited, slow.rank)) reason = Slowness::power_limit;
    if (std::ranges::binary_search(hot, slow.rank)) reason = Slowness::heat;
    if (std::ranges::binary_search(braked, slow.rank)) reason = Slowness::hardware;
    stragglers[reason].push_back(slow);
  }
  return stragglers;
}

/// Makes a finding with the ranks that are slow for one reason, and their cost: the others' waiting
/// and their own extra time. Several reasons share the waiting by the delays of their slowest.
std::optional<Finding> straggler_finding(const Run& run, Slowness reason) {
  const auto stragglers = stragglers_of(run);
  if (!stragglers.contains(reason)) return {};
  const Training& training = *run.training;
  const auto delay = [](const SlowRank& slow) { return slow.step - slow.others_step; };
  Seconds all_delays{0};
  std::size_t waiting_ranks = training.ranks.size();
  for (const auto& [each, ranks] : stragglers) {
    all_delays += delay(ranks.front());
    waiting_ranks -= ranks.size();
  }
  const std::vector<SlowRank>& slow_ranks = stragglers.at(reason);
  const Cost waited = training.whole[Activity::wait_slow_rank] *
                      recurring_part(training, {Activity::wait_slow_rank});
  const double part = delay(slow_ranks.front()) / all_delays;
  Cost cost = waited * part;
  const Seconds waited_by_each = waited.time / double(waiting_ranks);
  Finding finding{.cause = {}, .title = {}, .evidence = pace_text(slow_ranks.front())};
  for (const SlowRank& slow : slow_ranks) {
    const Rank& rank = *std::ranges::find(training.ranks, slow.rank, &Rank::rank);
    const Cost compute = rank.whole.sum(is_compute);
    // The time for a larger batch is work that other ranks would have to do.
    const Seconds extra =
        (slow.step - slow.others_step * std::max(1.0, slow.batch_factor)) * double(rank.steps);
    if (extra > Seconds(0) && compute.time > Seconds(0))
      cost += compute * (std::min({extra, waited_by_each, compute.time}) / compute.time);
    finding.ranks.push_back(slow.rank);
  }
  std::ranges::sort(finding.ranks);
  const Seconds least = least_share * training.whole.sum(is_in_loop).time;
  Cost other_waits =
      training.whole[Activity::wait_data] + training.whole[Activity::wait_between_steps];
  if (const auto& losses = training.pipeline) {
    cost = cost_in_pipeline(training, losses->slow_ranks) * part;
    other_waits = cost_in_pipeline(training, losses->slow_ranks_if_balanced);
  }
  if (cost.time > least || other_waits.time <= least) {
    finding = costing(training, cost, finding);
    limit_by_other_slow_ranks(training, finding);
    return finding;
  }
  finding.evidence += "; another rank's delay hides this, and a saving needs both mended";
  return finding;
}

/// Returns the remedy for a method of the trainer whose ranks need not take equally many steps.
std::optional<std::string> remedy_by_balancing(const Run& run) {
  const auto setting = [&](const std::string& key) {
    const auto found = std::ranges::find(run.settings, key, &store::Setting::key);
    return found == run.settings.end() ? std::string() : found->value;
  };
  const Setup& setup = run.training->setup;
  if (setup.has_speeds) return remedy_for("wrong speeds", run);
  const bool has_no_bound =
      !setup.unused_speeds_key.empty() || setting(setting("method") + ".mode") == "literal";
  if (setting("load_balancing") == "dynamic")
    return remedy_for(setup.unused_speeds_key.empty() ? "bounded staleness" : "last batches", run);
  if (!has_no_bound || setting("elastic") == "true") return {};
  return remedy_for("fixed shares", run);
}

std::optional<Finding> check_slow_rank(const Run& run) {
  auto finding = straggler_finding(run, Slowness::unexplained);
  if (!finding) return {};
  const SlowRank slowest = stragglers_of(run).at(Slowness::unexplained).front();
  const bool has_more_work =
      slowest.batch_factor - 1 > (slowest.step / slowest.others_step - 1) / 2;
  const std::string ranks = numbered("rank", finding->ranks);
  finding->cause = "slow_rank";
  finding->title = "slow " + ranks;
  if (has_more_work)
    finding->evidence +=
        fmt::format("; its batches are {:.2g} times as large", slowest.batch_factor);
  finding->remedy = remedy_by_balancing(run).value_or(
      remedy_for(has_more_work ? "larger batches" : "slow_rank", run, ranks));
  return finding;
}

Finding uneven_batches_finding(const Run& run) {
  const Seconds loss = run.training->pipeline->uneven_batches;
  return costing(*run.training, cost_in_pipeline(*run.training, loss),
                 {.cause = "uneven_steps",
                  .title = "uneven batches",
                  .evidence = fmt::format("a step waited {} for the batches with the most work",
                                          terminal::step_time(loss)),
                  .remedy = remedy_for("uneven batches", run)});
}

/// Returns the ranks whose inference explains most of the waiting for slower ranks.
std::vector<int> ranks_late_by_inference(const Training& training) {
  std::vector<int> ranks = ranks_that_stand_out(training, Activity::inference);
  const Seconds excess =
      mean_time(training, Activity::inference, ranks) - mean_time(training, Activity::inference);
  if (2 * excess < mean_time(training, Activity::wait_slow_rank)) ranks.clear();
  return ranks;
}

std::optional<Finding> check_uneven_steps(const Run& run) {
  if (run.training->pipeline) return uneven_batches_finding(run);
  Finding finding = waiting_finding(run, Activity::wait_slow_rank, "uneven_steps");
  if (!stragglers_of(run).empty()) return {};
  finding.evidence += " for others that were still computing";
  finding.ranks = ranks_late_by_inference(*run.training);
  if (!finding.ranks.empty()) {
    finding.title = "waiting for inference" + on_ranks(finding.ranks);
    finding.remedy = remedy_for("inference on some ranks", run);
  }
  finding.remedy = remedy_by_balancing(run).value_or(finding.remedy);
  return finding;
}

std::optional<Finding> check_power_limit(const Run& run) {
  auto finding = straggler_finding(run, Slowness::power_limit);
  if (!finding) return {};
  const std::vector<const Gpu*> gpus = gpus_with_lower_limit(run);
  finding->cause = "power_limit";
  finding->title = "low power limit" + on_ranks(finding->ranks);
  finding->evidence = limit_text(run, gpus) + "; " + finding->evidence;
  finding->remedy = remedy_for("power_limit", run, gpu_names(run, gpus));
  return finding;
}

/// Throttled GPUs are a finding also where no faster rank shows what they cost.
Finding throttling_finding(const Run& run, const std::vector<const Gpu*>& gpus, Slowness reason,
                           const std::string& evidence) {
  auto finding = straggler_finding(run, reason);
  if (!finding || finding->share.value_or(1) <= least_share)
    return {.cause = {}, .title = {}, .ranks = ranks_on(run, gpus), .evidence = evidence};
  finding->evidence = evidence + "; " + finding->evidence;
  return *finding;
}

std::optional<Finding> check_hardware_slowdown(const Run& run) {
  const std::vector<const Gpu*> gpus = run.gpus(is_slowed_by_hardware);
  if (gpus.empty()) return {};
  Finding finding =
      throttling_finding(run, gpus, Slowness::hardware, hardware_slowdown_text(run, gpus));
  finding.cause = "hardware_slowdown";
  finding.title = "hardware slowdown" + on_ranks(finding.ranks);
  finding.remedy = remedy_for("hardware_slowdown", run, gpu_names(run, gpus));
  return finding;
}

std::optional<Finding> check_hot_gpu(const Run& run) {
  const std::vector<const Gpu*> gpus = run.gpus(is_slowed_by_heat);
  if (gpus.empty()) return {};
  Finding finding = throttling_finding(run, gpus, Slowness::heat, heat_text(run, gpus));
  finding.cause = "hot_gpu";
  finding.title = (gpus.size() == 1 ? "hot GPU" : "hot GPUs") + on_ranks(finding.ranks);
  finding.remedy = remedy_for("hot_gpu", run, gpu_names(run, gpus));
  std::vector<const Gpu*> limited = gpus_with_lower_limit(run);
  std::erase_if(limited, [](const Gpu* gpu) { return !is_slowed_by_heat(*gpu); });
  if (!limited.empty()) {
    finding.evidence += "; " + limit_text(run, limited);
    finding.remedy += ", then " + remedy_for("power_limit", run, gpu_names(run, limited));
  }
  return finding;
}

std::optional<Finding> check_idle_gpus(const Run& run) {
  const auto gpus =
      run.gpus([](const Gpu& gpu) { return gpu.reserved && gpu.user == GpuUser::nobody; });
  if (gpus.empty()) return {};
  return Finding{
      .cause = "idle_gpus",
      .title = fmt::format("{} reserved GPU{} idle", gpus.size(), gpus.size() == 1 ? "" : "s"),
      .evidence = fmt::format("the job never computed on {}, whose energy is not in the total",
                              gpu_names(run, gpus)),
      .remedy = remedy_for("idle_gpus", run),
      .saving = run.cost_of(gpus)};
}

struct Check {
  std::optional<Finding> (*find)(const Run&);
  bool needs_phases = true;
  bool (*span)(Activity) = is_in_loop;  ///< The finding must take the least share of this time.
};

/// A starving device is named also in a short trial, whose loop is mostly its evaluation.
constexpr Check checks[] = {{check_evaluation},
                            {check_checkpoint},
                            {check_data_wait, true, is_in_step},
                            {check_between_steps},
                            {check_network},
                            {check_pipeline_bubble},
                            {check_long_stage},
                            {check_unknown_wait},
                            {check_slow_rank},
                            {check_uneven_steps},
                            {check_power_limit},
                            {check_hot_gpu, false},
                            {check_hardware_slowdown, false},
                            {check_idle_gpus, false}};

double share_of_span(const Training& training, const Check& check, double share_of_loop) {
  return share_of_loop *
         (training.whole.sum(is_in_loop).time / training.whole.sum(check.span).time);
}

}  // namespace

Finding costing(const Training& training, const Cost& cost, Finding finding) {
  finding.share = cost.time / training.whole.sum(is_in_loop).time;
  finding.saving = cost;
  return finding;
}

std::vector<Finding> diagnose(const Run& run, double least) {
  const bool has_phases =
      run.training && run.training->has_phases && run.training->loop() > Seconds(0);
  const bool is_observed = has_phases && run.training->conditions;
  const bool has_shares = has_phases && (!is_observed || has_long_loop(*run.training));
  std::vector<Finding> findings = job_findings(run);
  for (Finding& finding : is_observed ? program_findings(run) : std::vector<Finding>())
    if (finding.share.value_or(1) > least) findings.push_back(std::move(finding));
  for (const Check& check : checks) {
    auto finding = has_shares || !check.needs_phases ? check.find(run) : std::nullopt;
    if (finding &&
        (!finding->share || share_of_span(*run.training, check, *finding->share) > least))
      findings.push_back(std::move(*finding));
  }
  if (has_phases && run.trace) add_trace_findings(run, least, findings);
  const energy::Label label = run.label().value_or(energy::Label::measured);
  std::ranges::stable_sort(findings, std::greater(), [&](const Finding& finding) {
    const Cost saving = finding.assumed_share
                            ? run.training->whole.sum(is_in_loop) * *finding.assumed_share
                            : finding.saving.value_or(Cost{});
    return std::tuple(!finding.comes_once, saving.energy(label).value, saving.time.count());
  });
  return findings;
}

}  // namespace parajoule::run
