#include "training/nn/block_copies.h"

#include "training/nn/libtorch.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {

at::Tensor BlockCopies::lowered(const at::Tensor& parameter, const at::Tensor& weights) {
  const auto offset = parameter.data_ptr<float>() - weights.data_ptr<float>();
  if (offset % 8 != 0) return {};
  if (!weights.is_same(weights_)) lowered_ = weights.to(torch_versions::lowered_type(at::kCUDA));
  weights_ = weights;
  return lowered_.as_strided(parameter.sizes(), parameter.strides(), offset).variable_data();
}

void BlockCopies::defer(const at::Tensor& place, const at::Tensor& gradient, double scale) {
  constexpr std::size_t most_bytes = 32 << 20;  // A copy of so many takes longer than its launch.
  deferred_[gradient.scalar_type()].places.push_back(place);
  deferred_[gradient.scalar_type()].gradients.push_back(gradient);
  scale_ = scale;
  deferred_bytes_ += gradient.nbytes();
  if (deferred_bytes_ > most_bytes) flush();
}

void BlockCopies::flush() {
  for (const auto& [type, lists] : deferred_) {
    torch_versions::copy_each(lists.places, lists.gradients);
    if (scale_ != 1) at::_foreach_mul_(lists.places, at::Scalar(1 / scale_));
  }
  *this = {};
}

}  // namespace parajoule::nn
