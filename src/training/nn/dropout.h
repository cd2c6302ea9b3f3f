#pragma once

// Dropout (Srivastava et al., JMLR 15, 2014). A mask depends on the seed, the step, the sample's
// number and the layer, so it is the same on any rank and at any place in a batch, and the backward
// pass computes it again instead of keeping it.

#include <cstdint>
#include <vector>

#include "training/nn/net.h"
#include "training/nn/token_loops.h"

namespace parajoule::nn {

/// One for each sample; empty if nothing is dropped.
using Masks = std::vector<token_loops::Mask>;

struct Dropout {
  const Body* body;     ///< has the noise, and knows whether it is being trained
  std::uint64_t layer;  ///< differs between all uses in the model
  double probability;

  /// The masks of the current pass over so many samples.
  Masks masks(std::int64_t samples) const;

  /// x (B, ...) is not changed.
  at::Tensor operator()(const at::Tensor& x) const;
};

}  // namespace parajoule::nn
