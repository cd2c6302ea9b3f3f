#pragma once

#include <cstddef>
#include <span>
#include <vector>

namespace parajoule::schedule {

/// Cuts blocks with these costs into stages with these numbers of replicas, so that the slowest
/// stage is as fast as it can be. Returns each stage's first block, and then the number of blocks.
/// There must be a block for each stage.
std::vector<std::size_t> balanced_cuts(std::span<const double> costs,
                                       std::span<const int> replicas);

}  // namespace parajoule::schedule
