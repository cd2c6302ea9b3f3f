#include "training/nn/convolution.h"

#include <array>

#include <torch/csrc/autograd/functions/utils.h>

#include "base/error.h"
#include "training/nn/convolution_call.h"
#include "training/nn/landing.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {
namespace {

/// libtorch reorders the weights and describes the layer to oneDNN in each call.
double libtorch_cost(const ConvolutionShape& s) {
  const double products = 1.1 * s.products() * double(s.out_pixels()) * s.weights();
  return products + 60 * s.activations() + 400 * s.weights() + 2.5e7;
}

at::Tensor convolve_by_libtorch(const at::Tensor& x, const at::Tensor& weight,
                                const at::Tensor& bias, std::int64_t stride) {
  // In libtorch 1.13, a strided 1x1 convolution in channels-last order corrupts the heap if it has
  // fewer channels than a vector register has floats. Taking the pixels first gives the same sums.
  constexpr std::int64_t widest_register = 16;
  if (weight.size(2) == 1 && stride > 1 && weight.size(1) < widest_register)
    return at::conv2d(x.slice(2, 0, {}, stride).slice(3, 0, {}, stride), weight, bias);
  return at::conv2d(x, weight, bias, stride, weight.size(2) / 2);
}

at::Tensor by_pixels(const at::Tensor& x) { return x.contiguous(at::MemoryFormat::ChannelsLast); }

at::Tensor empty_images(at::IntArrayRef shape, const at::Tensor& like) {
  return at::empty(shape, like.options(), at::MemoryFormat::ChannelsLast);
}

/// The tensors of a ConvolutionCall.
struct ConvolutionTensors {
  at::Tensor x, weight, bias = {}, y = {}, dy = {}, dx = {}, dweight = {};

  void compute(const ConvolutionAlgorithm& algorithm, const ConvolutionShape& shape) const {
    const int threads = at::get_num_threads();
    const at::Tensor workspace = at::empty(algorithm.workspace(shape, threads), x.options());
    const auto call = [&]<class T>(void (*pass)(const ConvolutionCall<T>&)) {
      const auto data = [](const at::Tensor& of) {
        return of.defined() ? of.data_ptr<T>() : nullptr;
      };
      pass({shape, threads, data(workspace), data(x), data(weight), data(bias), data(y), data(dy),
            data(dx), data(dweight)});
    };
    x.scalar_type() == at::kFloat ? call(algorithm.float32) : call(algorithm.float64);
  }
};

/// From the gradient of y to those of x, weight and bias.
class ConvolutionBackward final : public torch::autograd::Node {
 public:
  ConvolutionBackward(const ConvolutionAlgorithm& algorithm, const ConvolutionShape& shape,
                      const at::Tensor& x, const at::Tensor& weight)
      : algorithm_(algorithm), shape_(shape), x_(x, false), weight_(weight, false) {}

  torch::autograd::variable_list apply(torch::autograd::variable_list&& gradients) override {
    const torch::NoGradGuard no_grad;
    if (!gradients[0].defined()) return torch::autograd::variable_list(3);
    const at::Tensor weight = weight_.unpack();
    ConvolutionTensors t{
        .x = by_pixels(x_.unpack()), .weight = by_pixels(weight), .dy = by_pixels(gradients[0])};
    if (task_should_compute_output(0)) t.dx = empty_images(t.x.sizes(), t.x);
    if (task_should_compute_output(1)) t.dweight = place_of(t.weight);
    t.compute(algorithm_, shape_);
    return {t.dx, t.dweight, task_should_compute_output(2) ? t.dy.sum({0, 2, 3}) : at::Tensor()};
  }

  void release_variables() override {
    x_.reset_data();
    weight_.reset_data();
  }

 private:
  ConvolutionAlgorithm algorithm_;
  ConvolutionShape shape_;
  torch::autograd::SavedVariable x_, weight_;
};

}  // namespace

std::span<const ConvolutionAlgorithm> convolution_algorithms() {
  static const std::array all = {
      ConvolutionAlgorithm{
          .name = "libtorch",
          .applies = [](const ConvolutionShape&) { return true; },
          .cost = libtorch_cost,
          .workspace = [](const ConvolutionShape&, int) { return std::int64_t{0}; },
          .float32 = nullptr,
          .float64 = nullptr},
      gemm_convolution(), winograd2_convolution(), winograd4_convolution()};
  return all;
}

at::Tensor convolve(const ConvolutionAlgorithm& algorithm, const at::Tensor& x,
                    const at::Tensor& weight, const at::Tensor& bias, std::int64_t stride) {
  const bool wide = x.scalar_type() == at::kFloat || x.scalar_type() == at::kDouble;
  if (algorithm.float32 == nullptr || !x.is_cpu() || !wide || torch_versions::lowered() ||
      x.numel() == 0)
    return convolve_by_libtorch(x, for_product(weight), for_product(bias), stride);
  const ConvolutionShape shape{.batch = x.size(0),
                               .in = x.size(1),
                               .out = weight.size(0),
                               .height = x.size(2),
                               .width = x.size(3),
                               .kernel = weight.size(2),
                               .stride = stride,
                               .input_gradient = x.requires_grad()};
  base::ensure(weight.size(1) == shape.in && algorithm.applies(shape),
               "a convolution fits its input and its algorithm");
  at::Tensor y = empty_images({shape.batch, shape.out, shape.out_height(), shape.out_width()}, x);
  {
    const torch::NoGradGuard no_grad;
    ConvolutionTensors{by_pixels(x), by_pixels(weight), bias, y}.compute(algorithm, shape);
  }
  if (!torch::autograd::compute_requires_grad(x, weight, bias)) return y;
  const auto node = torch_versions::make_node<ConvolutionBackward>(algorithm, shape, x, weight);
  node->set_next_edges(torch::autograd::collect_next_edges(x, weight, bias));
  torch::autograd::set_history(y, node);
  return y;
}

}  // namespace parajoule::nn
