#pragma once

// What the catalog's rows of methods share whose ranks take their steps each at its own pace.

#include <cstdint>
#include <vector>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

/// Ranks may be as far apart as they like; whoever decides together waits at some point.
constexpr std::int64_t usual_drift = 32;
std::int64_t any_drift(const base::Settings&);
/// A `lead` without a limit.
std::int64_t no_limit(const base::Settings&);

/// Each step is like the others, however far apart the ranks may be.
std::vector<Regime> all_alike(const base::Settings&, const Course&);
/// The same of each `period` steps.
std::vector<Regime> periods_alike(const base::Settings&, const Course&);

base::Option speeds();
/// Of rank `rank` of the `trainers` that train; equal shares without `speeds`. Throws Error{usage}
/// unless there is a speed for each.
Role part_by_speed(int rank, int trainers, const std::vector<std::int64_t>& speeds);

}  // namespace parajoule::methods
