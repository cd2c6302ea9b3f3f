#pragma once

// A worker's passes block by block, for methods that split the model.

#include <cstdint>
#include <span>

#include "parallel/methods/holding.h"

namespace parajoule::methods {

/// Numbers of samples in the data set. They decide random choices such as dropout, on whichever
/// rank a sample is computed.
using Samples = std::span<const std::int64_t>;

/// Activations and their gradients lie sample after sample. A result is valid until the next call.
/// A method hands it on as it is; only before and after a linear block may it bring other values,
/// and an input that it brings must stay until that block's backward pass.
class Blocks {
 public:
  virtual ~Blocks() = default;

  virtual const Held& held() const = 0;

  /// Gives a block its memory for the whole run. It must hold the block's weights during each of
  /// the two passes. A linear block may get a strip: fewer rows, followed by their biases.
  virtual void bind(int block, Parameters memory) = 0;

  /// This rank's batch, which may be empty.
  virtual Samples samples() const = 0;
  virtual base::Vector inputs() = 0;

  /// `samples` is not empty.
  virtual base::Vector forward(int block, Samples samples, base::Vector input) = 0;
  /// Takes the last block's output for this rank's batch. Returns the gradient of `weight` times
  /// the mean loss.
  virtual base::Vector loss(base::Vector output, double weight) = 0;
  /// Overwrites the block's gradients. Returns the gradient of its input, except for block 0.
  virtual base::Vector backward(int block, base::Vector gradient) = 0;
};

}  // namespace parajoule::methods
