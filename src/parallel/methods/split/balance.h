#pragma once

// The balance equations of D. Das et al., arXiv:1602.06709, which choose the groups of `hybrid`.

#include <utility>

#include "parallel/methods/holding.h"

namespace parajoule::methods::hybrid {

/// V(G): the elements that a rank sends in a step for one linear block. They are its input and the
/// input's gradient within the group, and its strip's gradients and weights across the groups.
inline double volume(const layout::Block& block, int groups, const Placement& at) {
  const double g = groups, n = at.ranks;
  return 2 * double(block.inputs) * double(at.global_batch_size) / g * (1 - g / n) +
         2 * double(block.range.size()) * (g - 1) / n;
}

/// The divisor of the ranks with the least volume over all linear blocks; of equals, the largest.
inline int best_groups(const layout::Layout& model, const Placement& at) {
  const auto total = [&](int groups) {
    double sum = 0;
    for (const layout::Block& block : model.blocks)
      if (block.linear()) sum += volume(block, groups, at);
    return sum;
  };
  int best = at.ranks;
  for (int small = 1; small <= at.ranks / small; ++small) {
    if (at.ranks % small != 0) continue;
    for (const int groups : {small, at.ranks / small})
      if (std::pair(total(groups), -groups) < std::pair(total(best), -best)) best = groups;
  }
  return best;
}

}  // namespace parajoule::methods::hybrid
