#pragma once

// The option `speeds` of the methods whose ranks each take steps at their own pace.

#include <cstdint>
#include <vector>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

base::Option speeds();
std::vector<Need> needs_of_speeds(const base::Settings& settings);

/// The role of `rank` if the first `trainers` ranks train; shares are equal without `speeds`.
/// Throws Error{usage} unless there is a speed for each.
Role role_by_speed(int rank, int trainers, const std::vector<std::int64_t>& speeds);

}  // namespace parajoule::methods
