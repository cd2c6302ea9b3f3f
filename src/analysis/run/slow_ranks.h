#pragma once

#include <span>
#include <vector>

#include "analysis/run/fold.h"
#include "analysis/run/training.h"

namespace parajoule::run {

/// Sets `slow_ranks`. `times` has the steps of each rank, and the ranks must have their
/// attributions.
void find_slow_ranks(std::span<const std::vector<StepTimes>> times, Training& training);

}  // namespace parajoule::run
