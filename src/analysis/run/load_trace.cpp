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

void load_trace(const store::TraceFacts& trace, Training& training) {
  // The profiler has skipped the warm-up, so the first step counts like any other.
  if (!trace.begins_with_first_step || training.steps == 1)
    for (Rank& rank : training.ranks) {
      rank.settled = rank.whole;
      rank.settled_steps = rank.steps;
    }
  if (const auto slow = late_rank(trace, training); slow && training.slow_ranks.empty())
    training.slow_ranks = {*slow};
}

}  // namespace parajoule::run
