#pragma once

// Passes through a net one block at a time, each block in memory of its own.

#include <memory>
#include <string>
#include <vector>

#include <ATen/core/Tensor.h>

#include "parallel/layout/layout.h"
#include "training/nn/net.h"

namespace parajoule::nn {

class Landing;

class Chain {
 public:
  /// Both outlive it.
  Chain(Net& net, const layout::Layout& layout);

  /// Makes the block's parameters views of this memory; `gradients` may be empty for a net that is
  /// only evaluated. A linear block may get a strip: fewer rows, followed by their biases.
  void bind(int block, base::Vector weights, base::Vector gradients);

  /// Block 0 takes what `Net::prepared` gives. Unless gradients are switched off, this keeps what
  /// `backward` needs, which then runs on `scale` times the loss (nn/loss_scale.h).
  at::Tensor forward(int block, const at::Tensor& input, double scale = 1);

  /// Overwrites the block's gradients, and returns that of its input; block 0 has none. The names
  /// of parameters that got no gradient are appended to `missing`.
  at::Tensor backward(int block, const at::Tensor& gradient, std::vector<std::string>& missing);

 private:
  struct Link {
    base::Range parameters;  ///< indices in the layout
    std::vector<std::shared_ptr<Landing>> landings = {};
    at::Tensor input = {}, output = {};
  };

  Net& net_;
  const layout::Layout& layout_;
  std::vector<at::Tensor> parameters_;
  std::vector<Link> links_;
};

}  // namespace parajoule::nn
