#pragma once

// Dropout (Srivastava et al., JMLR 15, 2014). A mask depends on the seed, the step, the sample's
// number and the layer, so it is the same on any rank and at any place in a batch. On a CPU, the
// backward pass computes it again instead of keeping it.
//
// On a GPU, libtorch's fused kernels draw one mask for the whole batch, which depends on all its
// samples. Only float64, which is for comparisons, has the masks of CPUs there; the host makes
// them.

#include <cstdint>
#include <vector>

#include "training/nn/net.h"
#include "training/nn/token_loops.h"

namespace parajoule::nn {

/// One for each sample; empty if nothing is dropped.
using Masks = std::vector<token_loops::Mask>;

/// Lets the next kernel on this device draw its random numbers from the keys of these masks.
void seed_device(at::Device device, const Masks& masks);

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
