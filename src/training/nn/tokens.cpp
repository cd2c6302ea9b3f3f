#include "training/nn/tokens.h"

#include <cmath>

#include "training/nn/backward.h"
#include "training/nn/landing.h"
#include "training/nn/linear.h"

namespace parajoule::nn {
namespace {

// The published model cuts its normal distribution at 2, a hundred deviations away.
constexpr double published_deviation = 0.02;

}  // namespace

at::Tensor TokenLayer::forward(const at::Tensor& input) {
  if (!input.is_meta()) return shown(input, compute(input));
  return shown(input, without_values(shape_of(input)));
}

PatchEmbedding::PatchEmbedding(const Options& options) : options_(options) {
  const auto& [in, out, patch] = options;
  weight_ = register_parameter("weight", lazy_zeros({out, in, patch, patch}));
  bias_ = register_parameter("bias", lazy_zeros(out));
}

std::vector<std::int64_t> PatchEmbedding::shape_of(const at::Tensor& input) const {
  return {input.size(0), input.size(2) / options_.patch, input.size(3) / options_.patch,
          options_.out};
}

at::Tensor PatchEmbedding::compute(const at::Tensor& input) {
  const auto& [in, out, patch] = options_;
  const std::vector<std::int64_t> shape = shape_of(input);
  const at::Tensor patches = input.reshape({shape[0], in, shape[1], patch, shape[2], patch})
                                 .permute({0, 2, 4, 1, 3, 5})
                                 .reshape({-1, in * patch * patch});
  return at::linear(patches, weight_.flatten(1), bias_).view(shape);
}

// As PyTorch starts a convolution, which the published model leaves as it is: uniform up to the
// root of 1 / (in patch patch), weights and bias.
std::vector<Initial> PatchEmbedding::initials() const {
  const double most = 1 / std::sqrt(double(options_.in * options_.patch * options_.patch));
  const Initial initial = {.deviation = most / std::sqrt(3.0), .spread = Initial::Spread::uniform};
  return {initial, initial};
}

std::int64_t PatchEmbedding::multiply_adds(const at::Tensor& output) const {
  return output.numel() / output.size(0) * options_.in * options_.patch * options_.patch;
}

Positions::Positions(std::int64_t tokens, std::int64_t depth) {
  weight_ = register_parameter("weight", lazy_zeros({1, tokens, depth}));
}

at::Tensor Positions::compute(const at::Tensor& input) {
  return input + weight_.view({1, input.size(1), input.size(2), input.size(3)});
}

std::vector<Initial> Positions::initials() const { return {{.deviation = published_deviation}}; }

LayerNorm::LayerNorm(std::int64_t depth, double epsilon) : epsilon_(epsilon) {
  weight_ = register_parameter("weight", lazy_zeros(depth));
  bias_ = register_parameter("bias", lazy_zeros(depth));
}

at::Tensor LayerNorm::compute(const at::Tensor& input) {
  return at::layer_norm(input, weight_.sizes(), weight_, bias_, epsilon_);
}

std::vector<Initial> LayerNorm::initials() const { return {{.mean = 1}, {}}; }

Projection::Projection(const Options& options) : options_(options) {
  weight_ = register_parameter("weight", lazy_zeros({options.out, options.in}));
  if (options.bias == Bias::none) return;
  bias_ = register_parameter("bias", lazy_zeros(options.out));
}

std::vector<std::int64_t> Projection::shape_of(const at::Tensor& input) const {
  std::vector<std::int64_t> shape = input.sizes().vec();
  shape.back() = options_.out;
  return shape;
}

at::Tensor Projection::compute(const at::Tensor& input) {
  if (!bias_.defined()) return at::linear(input, weight_);
  if (options_.gelu) return linear_gelu(input, weight_, bias_, *options_.gelu);
  return linear(input, weight_, bias_, channel_loops::Activation::none);
}

std::vector<Initial> Projection::initials() const {
  if (options_.bias == Bias::none) return {{.deviation = options_.deviation}};
  return {{.deviation = options_.deviation}, {}};
}

std::int64_t Projection::multiply_adds(const at::Tensor& output) const {
  return output.numel() / output.size(0) * options_.in;
}

at::Tensor joined_patches(const at::Tensor& tokens, std::int64_t patch) {
  const std::int64_t batch = tokens.size(0), h = tokens.size(1), w = tokens.size(2);
  return tokens.reshape({batch, h, w, patch, patch, -1})
      .permute({0, 5, 1, 3, 2, 4})
      .reshape({batch, -1, h * patch, w * patch});
}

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
