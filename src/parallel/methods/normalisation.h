#pragma once

// How finely a batch may be divided before batch normalisation fails.

#include <algorithm>
#include <cstdint>

#include "parallel/layout/layout.h"

namespace parajoule::methods {

/// Normalising one value of a channel erases it, and two leave only a sign. With four, a ResNet-18
/// still fails to tell dark images from bright ones.
constexpr std::int64_t least_normalised_values = 8;

/// The samples that a pass needs for so many values in the smallest feature map of a block; 1 for
/// a model without normalisation. Group normalisation counts too: a profile cannot tell them apart.
inline std::int64_t least_samples_of_pass(const layout::Layout& model) {
  std::int64_t least = 1;
  for (const layout::Block& block : model.blocks)
    if (block.shape.size() == 3)
      least = std::max(least, (least_normalised_values - 1) / block.shape[1] / block.shape[2] + 1);
  const auto kind = &layout::Parameter::kind;
  return std::ranges::contains(model.parameters, layout::Kind::normalisation, kind) ? least : 1;
}

}  // namespace parajoule::methods
