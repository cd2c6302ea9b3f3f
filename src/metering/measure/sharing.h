#pragma once

// Which ranks of a PyTorch program work on the same samples, by the facts that each has recorded
// (python/parajoule/phases/sharing.py). Samples and tokens count on the first of such ranks.

#include <set>
#include <span>
#include <string>
#include <vector>

#include "metering/measure/training.h"

namespace parajoule::measure {

struct Counted {
  std::set<int> without_samples = {};  ///< processes whose steps are to have none
  std::vector<std::string> warnings = {};
};

/// Sets `stage`, `counts_samples` and `counts_tokens`, and takes from the ranks what another rank
/// counts or nobody knows, except what is `given`. It may be repeated with more ranks, as when
/// nodes are merged. Only the ranks of one attempt are compared.
Counted count_once(std::span<TrainingRank> ranks, const PerStep& given);

}  // namespace parajoule::measure
