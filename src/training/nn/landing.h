#pragma once

// Where the gradient of a parameter ends its way through the backward pass. Only sources of nn/
// that know torch include this.

#include <functional>
#include <memory>

#include "base/vector.h"
#include "parallel/layout/layout.h"
#include "training/nn/block_copies.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {

/// Stands in a graph where libtorch would put its own accumulator: writes the gradient into its
/// place in the replica, overwriting what is there, so that no pass over the memory is spent on
/// zeros and sums. A parameter that is used twice is no exception: the engine adds the parts up
/// before they land. If the pass goes block by block, the later part is added here.
class Landing final : public torch::autograd::Node {
 public:
  using Ready = std::function<void(base::Range)>;

  Landing(const at::Tensor& parameter, at::Tensor place, const layout::Parameter& layout);

  /// Begins a pass over `scale` times the loss. `ready` must outlive it.
  void begin(const Ready& ready, double scale);
  void end();

  /// Lets `copies` cast the parameter with all `weights` of its block, and store its gradient.
  void share(std::shared_ptr<BlockCopies> copies, at::Tensor weights);
  /// See `for_product`.
  at::Tensor lowered(const at::Tensor& parameter);

  /// No gradient will come: lands zeros.
  void give_up();

  bool landed() const { return landed_; }

  /// The place itself, to write the gradient into, for whoever asks first in a pass; undefined for
  /// all others. It must then be handed on as the gradient.
  at::Tensor claim();

  /// Adds the product a b to the place if a gradient has landed there; false if not.
  bool add_product(const at::Tensor& a, const at::Tensor& b);

  /// Adds to some rows of the place if it already holds a gradient of this pass; false if not.
  bool add_rows(const at::Tensor& indices, const at::Tensor& rows);

  torch::autograd::variable_list apply(torch::autograd::variable_list&& gradients) override;

 private:
  void land(const at::Tensor& gradient);
  /// The place, with all that has landed.
  const at::Tensor& settled();

  at::Tensor place_;
  std::shared_ptr<BlockCopies> copies_;
  at::Tensor block_weights_;
  base::Range range_;
  const Ready* ready_ = nullptr;
  double scale_ = 1;
  bool claimed_ = true;
  bool landed_ = false;
};

/// The parameter's gradients go to `place` as long as the result lives. The parameter must be bound
/// already, because autograd takes its shape, its device and the current stream from this moment.
std::shared_ptr<Landing> make_landing(const at::Tensor& parameter, at::Tensor place,
                                      const layout::Parameter& layout);

/// The landing of a parameter, if it has one and a pass is under way.
Landing* landing_of(const at::Tensor& parameter);

/// What a product under autocast takes for `parameter`, which may be undefined: its copy in 16 bits
/// if its block has one, otherwise itself.
at::Tensor for_product(const at::Tensor& parameter);

/// Memory for the gradient of `parameter`: its place in the replica, if nobody has it yet.
at::Tensor place_of(const at::Tensor& parameter);

}  // namespace parajoule::nn
