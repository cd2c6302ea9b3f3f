#include "training/nn/layers.h"

#include <cmath>

#include "training/nn/linear.h"

namespace parajoule::nn {

Convolution::Convolution(const Options& options) : options_(options) {
  const std::int64_t kernel = options.kernel;
  weight_ = register_parameter("weight", lazy_zeros({options.out, options.in, kernel, kernel}));
  if (options.bias) bias_ = register_parameter("bias", lazy_zeros(options.out));
}

at::Tensor Convolution::forward(const at::Tensor& input) {
  const auto side = [&](int axis) { return (input.size(axis) - 1) / options_.stride + 1; };
  if (input.is_meta())
    return shown(input, without_values({input.size(0), options_.out, side(2), side(3)}));
  return shown(input, convolve(*algorithm_, input, weight_, bias_, options_.stride));
}

// He et al. 2015, arXiv:1502.01852, equation 14: keeps the size of the gradients.
std::vector<Initial> Convolution::initials() const {
  const double fan_out = double(options_.out * options_.kernel * options_.kernel);
  std::vector<Initial> all = {{.deviation = std::sqrt(2 / fan_out)}};
  if (options_.bias) all.emplace_back();
  return all;
}

std::int64_t Convolution::multiply_adds(const at::Tensor& output) const {
  return output.numel() / output.size(0) * options_.in * options_.kernel * options_.kernel;
}

Linear::Linear(const Options& options) : options_(options) {
  weight_ = register_parameter("weight", lazy_zeros({options.out, options.in}));
  bias_ = register_parameter("bias", lazy_zeros(options.out));
}

at::Tensor Linear::forward(const at::Tensor& input) {
  if (input.is_meta()) return shown(input, without_values({input.size(0), options_.out}));
  return shown(input, linear(input, weight_, bias_, options_.activation));
}

// He et al. 2015, arXiv:1502.01852, equation 10; half the variance where no ReLU follows.
std::vector<Initial> Linear::initials() const {
  if (options_.deviation > 0) return {{.deviation = options_.deviation}, {}};
  const double gain = options_.activation == Activation::relu ? 2 : 1;
  return {{.deviation = std::sqrt(gain / double(options_.in))}, {}};
}

std::int64_t Linear::multiply_adds(const at::Tensor& output) const {
  return output.numel() / output.size(0) * options_.in;
}

Norm::Norm(const Options& options) : options_(options) {
  const std::int64_t channels = options.channels;
  values_.gamma = register_parameter("weight", lazy_zeros(channels));
  values_.beta = register_parameter("bias", lazy_zeros(channels));
  if (options.kind == Kind::group) return;
  values_.running_mean = register_buffer("running_mean", torch::zeros(channels));
  values_.running_variance = register_buffer("running_var", torch::ones(channels));
}

at::Tensor Norm::forward(const at::Tensor& input, Activation activation,
                         const at::Tensor& residual) {
  if (input.is_meta()) return shown(input, without_values(input.sizes()));
  if (options_.kind == Kind::batch && fused(input, residual)) {
    return shown(input, is_training() ? batch_norm(input, residual, values_, activation)
                                      : batch_norm_evaluated(input, residual, values_, activation));
  }
  at::Tensor output = separate(input);
  if (residual.defined()) output = output.add_(residual);
  if (activation == Activation::relu) output = output.relu_();
  return shown(input, output);
}

/// By libtorch's own operations, which take every device, order and precision.
at::Tensor Norm::separate(const at::Tensor& input) const {
  const auto& [gamma, beta, mean, variance] = values_;
  if (options_.kind == Kind::group) {
    return at::group_norm(input, options_.groups, gamma, beta, BatchNorm::epsilon);
  }
  const bool single = is_training() && input.numel() == input.size(1);
  return at::batch_norm(input, gamma, beta, single ? at::Tensor() : mean,
                        single ? at::Tensor() : variance, is_training(), BatchNorm::momentum,
                        BatchNorm::epsilon,
                        input.is_cuda() && at::globalContext().userEnabledCuDNN());
}

/// Whether the loops of batch_norm.h can take it.
bool Norm::fused(const at::Tensor& input, const at::Tensor& residual) const {
  const auto fits = [&](const at::Tensor& x) {
    return x.scalar_type() == values_.gamma.scalar_type() && x.device().is_cpu() &&
           x.is_contiguous(at::MemoryFormat::ChannelsLast);
  };
  const bool wants_gradients = !is_training() && torch::GradMode::is_enabled();
  return !wants_gradients && fits(input) && (!residual.defined() || fits(residual));
}

std::vector<Initial> Norm::initials() const { return {{.mean = options_.gamma}, {}}; }

std::int64_t Norm::multiply_adds(const at::Tensor&) const { return 0; }

}  // namespace parajoule::nn
