#pragma once

// How long the passes of a block take for any number of samples.

#include <vector>

#include "analysis/predict/simulate/plan.h"

namespace parajoule::simulate {

/// The times lie on straight lines between the measured sizes, and are proportional beyond them.
BatchTime interpolated(const std::vector<BatchTime>& measured, double samples);

/// The layers of each block, added up.
std::vector<LayerTime> block_times(const Plan& plan);

/// `microbatch`: the samples are one of several parts of a pipeline's batch.
BatchTime time_for(const Plan& plan, const LayerTime& block, double samples, bool microbatch);

}  // namespace parajoule::simulate
