// What a trace's matched collectives add to the attribution of its few steps.

#include <algorithm>

#include "analysis/run/diagnose.h"
#include "analysis/run/loading.h"

namespace parajoule::run {
namespace {

/// A rank's mean step without its waiting, by activity.
std::map<Activity, base::Seconds> own_step_by_activity(const Rank& rank) {
  std::map<Activity, base::Seconds> times;
  for (const ActivityNames& names : activities)
    if (is_in_step(names.activity) && !is_waiting(names.activity))
      times[names.activity] = rank.whole[names.activity].time / double(rank.steps);
  return times;
}

/// Whether the rank at `place` exceeds the ranks' mean in each step, apart from a warm-up.
bool is_always_slower(std::span<const std::vector<StepTimes>> times, std::size_t place,
                      bool has_warm_up) {
  std::size_t steps = times[place].size();
  for (const std::vector<StepTimes>& rank : times) steps = std::min(steps, rank.size());
  for (std::size_t step = has_warm_up && steps > 1 ? 1 : 0; step < steps; ++step) {
    base::Seconds sum{0};
    for (const std::vector<StepTimes>& rank : times) sum += rank[step].own();
    if (times[place][step].own() <= sum / double(times.size())) return false;
  }
  return true;
}

/// The rank that most of the waiting is for is slow if its own steps are longer too.
std::optional<SlowRank> late_rank(const store::TraceFacts& trace, const Training& training) {
  constexpr double most = 0.8;
  if (!trace.explains_waits() || training.is_pipeline || training.ranks.size() < 2) return {};
  const store::TraceRank late = std::ranges::max(trace.ranks, {}, &store::TraceRank::caused_wait);
  base::Seconds waited{0};
  for (const store::TraceRank& rank : trace.ranks) waited += rank.late_wait;
  if (late.caused_wait <= most * waited) return {};
  SlowRank slow{late.rank, base::Seconds(0), base::Seconds(0), Activity::forward};
  std::map<Activity, base::Seconds> excess;
  const auto others = double(training.ranks.size() - 1);
  for (const Rank& rank : training.ranks)
    for (const auto& [activity, time] : own_step_by_activity(rank)) {
      const bool is_late = rank.rank == late.rank;
      (is_late ? slow.step : slow.others_step) += is_late ? time : time / others;
      excess[activity] += is_late ? time : -time / others;
    }
  if (slow.step - slow.others_step <= least_share * slow.step) return {};
  slow.activity =
      std::ranges::max_element(excess, {}, [](const auto& each) { return each.second; })->first;
  return slow;
}

}  // namespace

std::optional<double> transfer_share(const Run& run, const Rank& rank) {
  if (!run.trace || !run.trace->explains_waits()) return {};
  const auto own = std::ranges::find(run.trace->ranks, rank.rank, &store::TraceRank::rank);
  if (own == run.trace->ranks.end()) return {};
  const base::Seconds waited = own->late_wait + own->transfer;
  return waited > base::Seconds(0) ? std::clamp(own->transfer / waited, 0.0, 1.0) : 1;
}

void find_late_rank(const store::TraceFacts& trace, std::span<const std::vector<StepTimes>> times,
                    Training& training) {
  const std::optional<SlowRank> slow = late_rank(trace, training);
  if (!slow) return;
  const auto place = std::ranges::find(training.ranks, slow->rank, &Rank::rank);
  if (place != training.ranks.end() &&
      is_always_slower(times, std::size_t(place - training.ranks.begin()),
                       trace.begins_with_first_step))
    training.slow_ranks = {*slow};
}

void load_trace(const store::TraceFacts& trace, Training& training) {
  // The profiler has skipped the warm-up, so the first step counts like any other.
  if (!trace.begins_with_first_step || training.steps == 1)
    for (Rank& rank : training.ranks) {
      rank.settled = rank.whole;
      rank.settled_steps = rank.steps;
    }
}

}  // namespace parajoule::run
