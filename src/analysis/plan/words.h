#pragma once

// What a person says of the runs to plan.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantity.h"

namespace parajoule::plan {

/// `45s`, `90min`, `12h`, `2.5d`. Throws Error{usage} that names the option.
base::Seconds time_in(std::string_view option, std::string_view text);

/// `1..64`: 1, 2, 4 ... 64; or `1,3,6`. Each once, the smallest first. Throws Error{usage} that
/// names the option.
std::vector<std::int64_t> counts_in(std::string_view option, std::string_view text);

/// Watts, separated by commas; in the same order. Throws Error{usage} that names the option.
std::vector<double> watts_in(std::string_view option, std::string_view text);

}  // namespace parajoule::plan
