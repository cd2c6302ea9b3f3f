#include "training/nn/backward.h"

#include <utility>

#include <torch/csrc/autograd/functions/utils.h>

#include "training/nn/libtorch.h"
#include "training/nn/precision.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {
namespace {

class BackwardNode final : public torch::autograd::Node {
 public:
  explicit BackwardNode(Backward backward) : backward_(std::move(backward)) {}

  torch::autograd::variable_list apply(torch::autograd::variable_list&& gradients) override {
    const torch::NoGradGuard no_grad;
    const Unlowered unlowered;
    return {gradients[0].defined() ? backward_(gradients[0]) : at::Tensor()};
  }
  void release_variables() override { backward_ = nullptr; }

 private:
  Backward backward_;
};

}  // namespace

at::Tensor with_backward(const at::Tensor& input, at::Tensor output, Backward backward) {
  if (!torch::GradMode::is_enabled() || !input.requires_grad()) return output;
  const auto node = torch_versions::make_node<BackwardNode>(std::move(backward));
  node->set_next_edges(torch::autograd::collect_next_edges(input));
  torch::autograd::set_history(output, node);
  return output;
}

}  // namespace parajoule::nn
