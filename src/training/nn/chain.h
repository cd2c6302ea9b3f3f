#pragma once

// Passes through a net one block at a time, each block in memory of its own.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include <ATen/core/Tensor.h>

#include "parallel/layout/layout.h"
#include "training/nn/net.h"

namespace parajoule::nn {

class BlockCopies;
class Landing;

class Chain {
 public:
  /// Both outlive it.
  Chain(Net& net, const layout::Layout& layout);

  /// Makes the block's parameters views of this memory; `gradients` may be empty for a net that is
  /// only evaluated. A linear block may get a strip: fewer rows, followed by their biases.
  void bind(int block, base::Vector weights, base::Vector gradients);
  /// The same for its frozen parameters.
  void bind_frozen(int block, base::Vector weights);

  /// Between these two calls, backward passes on `scale` times the loss (nn/loss_scale.h) add up
  /// the block's gradients from zero.
  void begin_gradients(int block, double scale);
  void end_gradients(int block);

  /// Block 0 takes what `Net::prepared` gives. Unless gradients are switched off, this keeps what
  /// `backward` needs, until that or `discard` is called.
  at::Tensor forward(int block, const at::Tensor& input, int microbatch = 0);
  void discard(int block, int microbatch);

  /// Returns the gradient of the block's input, if it has one. The names of parameters that got
  /// no gradient are appended to `missing`.
  at::Tensor backward(int block, const at::Tensor& gradient, std::vector<std::string>& missing,
                      int microbatch = 0);

 private:
  struct Graph {
    at::Tensor input, output;
  };
  struct Link {
    base::Range parameters;  ///< indices in the layout
    std::vector<std::shared_ptr<Landing>> landings = {};
    std::map<int, Graph> graphs = {};  ///< by microbatch
  };

  Net& net_;
  const layout::Layout& layout_;
  std::vector<at::Tensor> parameters_;
  std::vector<Link> links_;
  std::shared_ptr<BlockCopies> copies_;
};

}  // namespace parajoule::nn
