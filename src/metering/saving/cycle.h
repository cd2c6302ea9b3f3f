#pragma once

// Finds the number of steps after which a job's step times repeat.

#include <cstddef>
#include <span>
#include <vector>

#include "metering/saving/rank_steps.h"

namespace parajoule::saving {

/// A cycle is found if it takes at most so many seconds or steps.
inline constexpr double longest_cycle_seconds = 120;
inline constexpr std::size_t longest_cycle_steps = 12;
/// A longer one is worth its long windows only if much of its time lies in unusual steps.
inline constexpr double longest_uneven_cycle_seconds = 400;

/// A residual is the logarithm of its step's time over what the step's size explains. Returns 1 if
/// they do not repeat, or have not come twice yet. `known` is the last result.
std::size_t cycle_of(std::span<const NodeStep> steps, const std::vector<double>& residuals,
                     std::size_t known);

}  // namespace parajoule::saving
