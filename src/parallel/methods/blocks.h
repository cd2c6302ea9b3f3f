#pragma once

// A worker's passes block by block, for methods that split the model.

#include <cstdint>
#include <span>

#include "parallel/methods/holding.h"

namespace parajoule::methods {

/// Numbers of samples in the data set. They decide random choices such as dropout, on whichever
/// rank a sample is computed.
using Samples = std::span<const std::int64_t>;

/// A rank's part of a microbatch. A method without microbatches has only number 0.
struct Microbatch {
  Samples samples;  ///< not empty
  int number = 0;
};

/// Activations and their gradients lie sample after sample. A result is valid until the next pass.
/// A method may bring other values in its place beside a linear block, or where the layout has the
/// shape. An input that it brings must stay until that block's backward pass.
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
  virtual base::Vector targets() = 0;

  /// Between these two calls, backward passes add up a block's gradients from zero.
  virtual void begin_gradients(int block) = 0;
  virtual void end_gradients(int block) = 0;

  virtual base::Vector forward(int block, Microbatch part, base::Vector input) = 0;
  /// Frees what `forward` has kept for the backward pass.
  virtual void discard(int block, Microbatch part) = 0;
  /// Takes the last block's output, and returns the gradient of `weight` times the mean loss. That
  /// stays valid until the microbatch's backward pass.
  virtual base::Vector loss(Microbatch part, base::Vector output, base::Vector targets,
                            double weight) = 0;
  /// Returns the gradient of the block's input, if it has one, except for the pass `weights`.
  virtual base::Vector backward(int block, Microbatch part, base::Vector gradient,
                                schedule::Pass pass) = 0;

  base::Vector loss_of_batch(base::Vector output, double weight) {
    return loss({samples()}, output, targets(), weight);
  }
};

}  // namespace parajoule::methods
