#include "analysis/run/projection.h"

#include <algorithm>

#include <fmt/format.h>

#include "analysis/run/job.h"
#include "base/error.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

/// Recompilations recur in a sample, but the compiler limits their number.
Cost growing_cost(const Work& run) {
  return run.recurring.activities.sum(
      [](Activity activity) { return activity != Activity::compilation; });
}

/// A run that ends just before a pause has less than its share of pauses.
Cost cost_once(const Work& run) {
  Cost once = run.once + run.recurring.activities[Activity::compilation];
  once.time = std::max(once.time, base::Seconds(0));
  for (const energy::Label label : labels)
    once.energy(label) = std::max(once.energy(label), base::Joules{});
  return once;
}

/// Returns the share of `whole` that `part` has, by the first label with an energy.
double share_of_energy(const Cost& part, const Cost& whole) {
  for (const energy::Label label : labels)
    if (whole.energy(label).value > 0) return part.energy(label) / whole.energy(label);
  return 0;
}

}  // namespace

double work_in(const JobLength& length, std::span<const Work> runs, WorkUnit unit) {
  if (!length.unit) {
    base::Seconds once{0}, per_unit{0};
    for (const Work& run : runs) {
      once += cost_once(run).time / double(runs.size());
      per_unit += growing_cost(run).time / run.count(unit) / double(runs.size());
    }
    if (length.amount <= once.count())
      throw base::Error(base::Fault::usage,
                        fmt::format("--job-length: give more than the {} that the job takes for "
                                    "its start and end",
                                    terminal::spoken(once)));
    return (length.amount - once.count()) / per_unit.count();
  }
  if (std::ranges::any_of(runs, [&](const Work& run) { return run.count(*length.unit) <= 0; }))
    throw base::Error(base::Fault::usage,
                      fmt::format("--job-length: these runs have no count of {}s; give the length "
                                  "in steps or as a time",
                                  noun_of(*length.unit)));
  return length.amount * (mean_count(runs, unit) / mean_count(runs, *length.unit));
}

Cost projected_cost(const Work& run, WorkUnit unit, double work) {
  return cost_once(run) + growing_cost(run) * (work / run.count(unit));
}

double growth_of_cause(std::string_view cause, const Work& run, const Attribution& whole,
                       double factor) {
  const Attribution& recurring = run.recurring.activities;
  const auto growth = [&](const Cost& part, const Cost& all) {
    const double share = share_of_energy(part, all);
    return std::max(0.0, 1 - share) + share * factor;
  };
  if (cause == "start_up" || cause == "recompilation" || cause == "lost_work") return 1;
  if (cause == "stall") return growth(recurring[Activity::stall], whole[Activity::stall]);
  if (cause == "idle_gpus") {
    const base::Seconds once = cost_once(run).time, loop = growing_cost(run).time;
    return (once + loop * factor) / (once + loop);
  }
  for (const auto& [activity, waiting] : pause_kinds)
    if (cause == names_of(activity).key)
      return growth(recurring[activity] + recurring[waiting], whole[activity] + whole[waiting]);
  return factor;
}

std::vector<Activity> pauses_never_seen(std::span<const Work> runs, WorkUnit unit, double work) {
  constexpr double notably_longer = 1.5;
  std::vector<Activity> unseen;
  for (std::size_t kind = 0; kind < pause_kinds.size(); ++kind)
    if (std::ranges::none_of(runs, [&](const Work& run) {
          return run.recurring.periods[kind] > 0 || notably_longer * run.count(unit) > work;
        }))
      unseen.push_back(pause_kinds[kind].activity);
  return unseen;
}

}  // namespace parajoule::run
