#include "training/nn/landing.h"

#include <cstdint>

#include "training/nn/backward.h"
#include "training/nn/matrix_product.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {

// The number places it before all other nodes that are ready, as libtorch's own accumulators are,
// and among those of one layer in the order of the layout.
Landing::Landing(const at::Tensor& parameter, at::Tensor place, const layout::Parameter& layout)
    : Node(UINT64_MAX - std::uint64_t(layout.backward)),
      place_(std::move(place)),
      range_(layout.range) {
  add_input_metadata(parameter);
}

void Landing::begin(const Ready& ready, double scale) {
  ready_ = &ready;
  scale_ = scale;
  claimed_ = false;
  landed_ = false;
}

void Landing::end() {
  ready_ = nullptr;
  claimed_ = true;
}

void Landing::share(std::shared_ptr<BlockCopies> copies, at::Tensor weights) {
  copies_ = std::move(copies);
  block_weights_ = std::move(weights);
}

// The gradient goes around autograd, which would cast it. The graph keeps this node alive.
at::Tensor Landing::lowered(const at::Tensor& parameter) {
  const at::Tensor copy = copies_ ? copies_->lowered(parameter, block_weights_) : at::Tensor();
  if (!copy.defined()) return parameter;
  return with_backward(parameter, copy, [this](const at::Tensor& gradient) {
    land(gradient);
    return at::Tensor();
  });
}

const at::Tensor& Landing::settled() {
  if (copies_) copies_->flush();
  return place_;
}

void Landing::give_up() { land(place_.zero_()); }

at::Tensor Landing::claim() {
  if (claimed_ || landed_) return {};
  claimed_ = true;
  return place_;
}

bool Landing::add_product(const at::Tensor& a, const at::Tensor& b) {
  if (ready_ == nullptr || !landed_ || scale_ != 1) return false;
  matrix_product(a, b, settled(), /*adds=*/true);
  return true;
}

bool Landing::add_rows(const at::Tensor& indices, const at::Tensor& rows) {
  if (ready_ == nullptr || !(claimed_ || landed_)) return false;
  settled().index_add_(0, indices, rows, landed_ ? 1 / scale_ : 1);
  return true;
}

torch::autograd::variable_list Landing::apply(torch::autograd::variable_list&& gradients) {
  if (gradients[0].defined()) land(gradients[0]);
  return {};
}

void Landing::land(const at::Tensor& gradient) {
  const torch::NoGradGuard no_grad;
  if (landed_) {
    settled().add_(gradient, 1 / scale_);
    return;
  }
  if (const bool apart = gradient.data_ptr() != place_.data_ptr(); apart && copies_)
    copies_->defer(place_, gradient, scale_);
  else if (scale_ != 1)
    at::mul_out(place_, apart ? gradient : place_, at::scalar_tensor(1 / scale_, at::kDouble));
  else if (apart)
    place_.copy_(gradient);
  landed_ = true;
  if (ready_ != nullptr && *ready_) (*ready_)(range_);
}

std::shared_ptr<Landing> make_landing(const at::Tensor& parameter, at::Tensor place,
                                      const layout::Parameter& layout) {
  const auto node = torch_versions::make_node<Landing>(parameter, std::move(place), layout);
  torch_versions::set_accumulator(parameter, *node);
  return {node.get(), [node](Landing*) {}};  // The deleter holds libtorch's kind of pointer.
}

Landing* landing_of(const at::Tensor& parameter) {
  return dynamic_cast<Landing*>(torch::autograd::impl::try_get_grad_accumulator(parameter).get());
}

at::Tensor for_product(const at::Tensor& parameter) {
  if (!parameter.defined() || !torch_versions::lowered()) return parameter;
  Landing* const landing = landing_of(parameter);
  return landing ? landing->lowered(parameter) : parameter;
}

at::Tensor place_of(const at::Tensor& parameter) {
  Landing* const landing = landing_of(parameter);
  const at::Tensor place = landing ? landing->claim() : at::Tensor();
  return place.defined() ? place : at::empty_like(parameter);
}

}  // namespace parajoule::nn
