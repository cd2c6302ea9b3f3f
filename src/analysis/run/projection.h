#pragma once

// From a sample of a training to the whole job: what comes once, and the recurring costs of all its
// work.

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "analysis/run/work.h"

namespace parajoule::run {

struct JobLength {
  double amount;
  std::optional<WorkUnit> unit;  ///< none: seconds of wall time
};

/// Returns the work, in `unit`, of a job of this length that goes on like `runs`. Throws
/// Error{usage} if they do not know the length's unit, or if it is over before the first step.
double work_in(const JobLength& length, std::span<const Work> runs, WorkUnit unit);

/// Returns the cost of a whole job with so much `work`.
Cost projected_cost(const Work& run, WorkUnit unit, double work);

/// Returns how often the cost of a finding's `cause` comes in a job with `factor` times the run's
/// work. `whole` has the run's activities.
double growth_of_cause(std::string_view cause, const Work& run, const Attribution& whole,
                       double factor);

/// Returns the kinds of pauses that recurred in none of `runs`, if a job with so much `work` is
/// long enough to have more.
std::vector<Activity> pauses_never_seen(std::span<const Work> runs, WorkUnit unit, double work);

}  // namespace parajoule::run
