#pragma once

// Dropout (Srivastava et al., JMLR 15, 2014). A mask depends on the seed, the step, the sample's
// number and the layer, so it is the same on any rank, on any device and at any place in a batch.
// On a CPU, the backward pass computes it again instead of keeping it.

#include <cstdint>
#include <vector>

#include "training/nn/net.h"
#include "training/nn/token_loops.h"

namespace parajoule::nn {

/// One for each sample; empty if nothing is dropped.
using Masks = std::vector<token_loops::Mask>;

/// The masks of `token_loops::drop` by tensor operations. The host does not wait for a GPU.
class TensorMasks {
 public:
  /// There is at least one mask, and all have the same probability.
  TensorMasks(const Masks& masks, at::Device device);

  /// Whether `count` masks from `first` on keep these elements: (N) int32 -> (count, N) bool.
  at::Tensor kept(std::int64_t first, std::int64_t count, const at::Tensor& indices) const;
  /// Dropout of x, without gradients. `kept` has as many elements.
  at::Tensor dropped(const at::Tensor& x, const at::Tensor& kept) const;

 private:
  at::Tensor keys_;  ///< (2, masks, 1) int32: the low halves, then the high ones
  double probability_;
};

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
