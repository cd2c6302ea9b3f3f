// Which costs of an attempt would come again if it went on.

#include <algorithm>
#include <cmath>

#include "analysis/run/checks.h"
#include "analysis/run/loading.h"
#include "analysis/statistics/moments.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using store::ProcessSums;
using store::StepBlock;

double seconds_in_block(const ProcessSums& sums, const StepBlock& block, std::size_t phase) {
  const std::span<const double> spent = sums.sums_of(block, phase);
  return spent.empty() ? 0 : spent.front();
}

/// A rank's pauses of one kind that lie between two of its steps.
struct InnerPauses {
  double count = 0;
  double first = 0, last = 0;  ///< the steps before them
  double steps = 0;            ///< of the rank
  double settled = 1;          ///< the share of their time that is no warm-up
  double share = 0;            ///< that settled time in the time of all its pauses of this kind
  std::vector<double> seconds = {};

  /// Returns the steps from one pause to the next, or 0 if they do not recur. Irregular pauses get
  /// their mean distance, and a single one would have come again if it were regular.
  double period() const {
    constexpr double tolerance = 1.5;
    if (count == 0) return 0;
    const double distance = count > 1 ? (last - first) / (count - 1) : first;
    if (std::max(first, steps - last) <= tolerance * distance) return distance;
    return count > 1 ? steps / count : 0;
  }
};

/// The first pause may also start a loader's workers or tune kernels. Returns what it takes beyond
/// the longest later one, unless that may be chance.
double warm_up_of_pauses(std::span<const double> seconds) {
  constexpr double notably_longer = 1.25;
  if (seconds.size() < 2) return 0;
  const double longest = std::ranges::max(seconds.subspan(1));
  return seconds.front() > notably_longer * longest ? seconds.front() - longest : 0;
}

InnerPauses inner_pauses(const ProcessSums& sums, Activity activity) {
  const bool evaluates = activity == Activity::evaluation;
  const std::size_t phase = evaluates ? ProcessSums::evaluation : ProcessSums::checkpoint;
  InnerPauses pauses;
  double inner = 0, all = seconds_in_block(sums, sums.unfinished, phase);
  for (const StepBlock& block : sums.blocks) {
    const auto count = double(evaluates ? block.evaluations : block.checkpoints);
    const double seconds = seconds_in_block(sums, block, phase), length = double(block.steps);
    all += seconds;
    if (count > 0 && pauses.steps > 0) {
      // The pauses of a block of several steps are taken to be spread evenly.
      const double margin = (length / count - 1) / 2;
      if (pauses.count == 0) pauses.first = pauses.steps + margin;
      pauses.last = pauses.steps + length - 1 - margin;
      pauses.count += count;
      pauses.seconds.push_back(seconds / count);
      inner += seconds;
    }
    pauses.steps += length;
  }
  if (const double warm_up = warm_up_of_pauses(pauses.seconds); warm_up > 0) {
    pauses.seconds.front() -= warm_up;
    pauses.settled = 1 - warm_up / inner;
  }
  pauses.share = all > 0 ? pauses.settled * inner / all : 0;
  return pauses;
}

/// Returns the share of a rank's waiting for pauses that lies between two of its steps, at least.
double inner_share_of_waiting(const ProcessSums& sums, const Rank& rank) {
  const double all =
      (rank.whole[Activity::wait_evaluation] + rank.whole[Activity::wait_checkpoint]).time.count();
  const double outer = sums.blocks.front().waited.count() +
                       seconds_in_block(sums, sums.unfinished, ProcessSums::long_wait) +
                       seconds_in_block(sums, sums.unfinished, ProcessSums::short_wait);
  return all > 0 ? 1 - outer / all : 0;
}

double relative_error_of_mean(std::span<const double> values) {
  const auto sample = statistics::sample_of(values);
  if (!sample || !sample->deviation || !(sample->mean > 0)) return 0;
  return *sample->deviation / sample->mean / std::sqrt(double(sample->count));
}

/// Adds one of `pause_kinds`, and returns the standard error of its time in all ranks.
Seconds add_recurring_pauses(const RecordRows& rows, const Training& training, std::size_t kind,
                             RecurringCosts& costs) {
  const auto [activity, waiting] = pause_kinds[kind];
  std::vector<InnerPauses> ranks;
  for (const Rank& rank : training.ranks)
    ranks.push_back(inner_pauses(rows.of(rank).sums, activity));
  const InnerPauses& most = *std::ranges::max_element(ranks, {}, &InnerPauses::count);
  const double period = costs.periods[kind] = most.period();
  if (period <= 0) return Seconds(0);
  const double factor = most.steps / period / most.count;
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const Rank& rank = training.ranks[i];
    const double waits =
        std::max(most.share, most.settled * inner_share_of_waiting(rows.of(rank).sums, rank));
    costs.activities[activity] += rank.whole[activity] * (ranks[i].share * factor);
    costs.activities[waiting] += rank.whole[waiting] * (waits * factor);
  }
  return (costs.activities[activity] + costs.activities[waiting]).time *
         relative_error_of_mean(most.seconds);
}

/// The warm-up is taken from the activities that were longer in the first step.
Attribution steps_without_warm_up(const Training& training) {
  Attribution excess, steps;
  for (const Rank& rank : training.ranks)
    for (const ActivityNames& names : activities) {
      const Activity activity = names.activity;
      if (!is_in_step(activity) || rank.settled_steps == 0) continue;
      const Seconds usual = rank.settled[activity].time * (1 + 1 / double(rank.settled_steps));
      excess[activity].time += std::max(Seconds(0), rank.whole[activity].time - usual);
    }
  const Seconds all = excess.total().time;
  for (const ActivityNames& names : activities) {
    if (!is_in_step(names.activity)) continue;
    const double share = all > Seconds(0) ? excess[names.activity].time / all : 0;
    steps[names.activity] = training.whole[names.activity] + training.warm_up * -share;
  }
  return steps;
}

Seconds time_in_steps(const StepGroup& before, const StepGroup& group) {
  return group.mean * double(group.last_step - before.last_step);
}

/// Returns the cost of the groups after the first. A pause has another power than the steps, so
/// groups with one are left out, unless all have one.
Cost cost_for_power_of_steps(const Run& run, std::span<const StepGroup> groups) {
  constexpr double longest_without_pause = 1.01;
  Cost cost;
  Seconds begin = groups.front().end;
  for (std::size_t i = 1; i < groups.size(); ++i) {
    const Seconds length = groups[i].end - groups[i - 1].end;
    if (length <= longest_without_pause * time_in_steps(groups[i - 1], groups[i])) continue;
    if (groups[i - 1].end > begin) cost += run.cost_within({begin, groups[i - 1].end});
    begin = groups[i].end;
  }
  if (groups.back().end > begin) cost += run.cost_within({begin, groups.back().end});
  return cost.time > Seconds(0) ? cost : run.cost_within({groups.front().end, groups.back().end});
}

/// Neighbouring steps share their disturbances, so this compares the means of a few parts.
std::optional<Scatter> scatter_of_steps(const Run& run) {
  constexpr std::size_t fewest_parts = 4, most_parts = 10;
  const std::vector<StepGroup>& groups = run.training->step_times;
  if (groups.size() <= fewest_parts) return {};
  const std::size_t count = groups.size() - 1, parts = std::min(count, most_parts);
  const auto label = run.label();
  std::vector<double> times, energies;
  for (std::size_t part = 0; part < parts; ++part) {
    const std::size_t before = part * count / parts, last = (part + 1) * count / parts;
    const auto own = std::span(groups).subspan(before, last - before + 1);
    Seconds time{0};
    for (std::size_t i = 1; i < own.size(); ++i) time += time_in_steps(own[i - 1], own[i]);
    times.push_back(time.count() / double(own.back().last_step - own.front().last_step));
    const Cost cost = cost_for_power_of_steps(run, own);
    if (label && cost.time > Seconds(0))
      energies.push_back(times.back() * cost.energy(*label).value / cost.time.count());
  }
  return Scatter{relative_error_of_mean(energies), relative_error_of_mean(times), int(parts)};
}

/// Without phases, only the ends of the steps are known.
Cost cost_between_ends_of_steps(const RecordRows& rows, const Run& run) {
  const Rank& longest = *std::ranges::max_element(run.training->ranks, {}, &Rank::steps);
  const ProcessSums& sums = rows.of(longest).sums;
  const std::int64_t later = sums.steps - sums.blocks.front().steps;
  if (later <= 0) return {};
  return run.cost_within({sums.blocks.front().end, sums.blocks.back().end}) *
         (double(sums.steps) / double(later));
}

}  // namespace

RecurringCosts load_recurring_costs(const RecordRows& rows, const Run& run,
                                    const Attempt& attempt) {
  const Training& training = *run.training;
  RecurringCosts costs{.scatter = scatter_of_steps(run)};
  if (!training.has_phases) {
    costs.activities[Activity::between_steps] = cost_between_ends_of_steps(rows, run);
    return costs;
  }
  costs.activities = steps_without_warm_up(training);
  const Seconds in_steps = costs.activities.total().time;
  double pause_error = 0;
  for (std::size_t kind = 0; kind < pause_kinds.size(); ++kind)
    pause_error =
        std::hypot(pause_error, add_recurring_pauses(rows, training, kind, costs).count());
  if (attempt.stalls > 1 && attempt.stalled.time > Seconds(0))
    costs.activities[Activity::stall] =
        training.whole[Activity::stall] *
        (attempt.stalled.time / (attempt.stalled + attempt.hang).time);
  if (training.conditions)
    if (const auto& again = training.conditions->recompilation;
        again && again->compilations > usual_compilations)
      costs.activities[Activity::compilation] =
          training.whole[Activity::compilation] * again->share;
  const Seconds all = costs.activities.total().time;
  if (costs.scatter && all > Seconds(0))
    for (double* error : {&costs.scatter->energy, &costs.scatter->time})
      *error = std::hypot(*error * in_steps.count(), pause_error) / all.count();
  for (const ActivityNames& names : activities)
    costs.activities[names.activity].time /= double(training.ranks.size());
  costs.other_compilation = training.whole[Activity::compilation];
  costs.other_compilation.time /= double(training.ranks.size());
  costs.other_compilation += costs.activities[Activity::compilation] * -1;
  if (attempt.cost.time > Seconds(0))
    costs.activities[Activity::other_nodes] =
        training.whole[Activity::other_nodes] * (costs.activities.total().time / attempt.cost.time);
  return costs;
}

}  // namespace parajoule::run
