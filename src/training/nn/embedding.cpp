#include "training/nn/embedding.h"

#include "training/nn/backward.h"
#include "training/nn/landing.h"

namespace parajoule::nn {

Embedding::Embedding(std::int64_t rows, std::int64_t depth, double deviation)
    : weight_(register_parameter("weight", lazy_zeros({rows, depth}))), deviation_(deviation) {}

at::Tensor Embedding::compute(const at::Tensor& input) {
  const at::Tensor indices = input.flatten();
  const at::Tensor y = at::_unsafe_view(weight_.detach().index_select(0, indices), shape_of(input));
  return with_backward(weight_, y, [weight = weight_, indices](const at::Tensor& dy) -> at::Tensor {
    const at::Tensor rows = dy.reshape({-1, weight.size(1)});
    if (Landing* const landing = landing_of(weight); landing && landing->add_rows(indices, rows))
      return {};
    return place_of(weight).zero_().index_add_(0, indices, rows);
  });
}

}  // namespace parajoule::nn
