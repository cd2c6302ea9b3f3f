#pragma once

// Which ranks of a PyTorch program work on the same samples, by the facts that each has recorded
// (python/parajoule/phases/sharing.py). Samples and tokens count on the first of such ranks.

#include <span>
#include <string>
#include <vector>

#include "metering/measure/training.h"

namespace parajoule::measure {

/// Sets `stage`, `counts_samples` and `counts_tokens`.
void find_sharing(std::span<TrainingRank> ranks);

/// Also takes from ranks and steps what another rank counts or nobody knows, except what is
/// `given`, and returns warnings. It may be repeated with more ranks, as when nodes are merged.
std::vector<std::string> count_once(std::span<TrainingRank> ranks, std::span<store::Step> steps,
                                    const PerStep& given);

}  // namespace parajoule::measure
