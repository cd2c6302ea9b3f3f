#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "training/nn/classifiers.h"

namespace parajoule::nn {
namespace {

/// `norm` for so many channels with a first scale of `gamma`.
Norm::Options norm_of(Norm::Options norm, std::int64_t channels, double gamma = 1) {
  norm.channels = channels;
  norm.gamma = gamma;
  return norm;
}

struct Stage {
  std::shared_ptr<Convolution> convolution;
  std::shared_ptr<Norm> norm;
};

/// Every stride-th pixel, with channels of zeros up to `channels`.
at::Tensor widened(const at::Tensor& x, std::int64_t stride, std::int64_t channels) {
  const at::Tensor pixels = x.slice(2, 0, {}, stride).slice(3, 0, {}, stride);
  return at::constant_pad_nd(pixels, {0, 0, 0, 0, 0, channels - x.size(1)});
}

/// x -> relu(f(x) + shortcut(x)), where f has convolutions with normalisation and ReLU between
/// them. Modules are registered in the order of the forward pass: the last normalisation adds the
/// shortcut, so it comes after the projection.
class ResidualBlock final : public torch::nn::Module {
 public:
  ResidualBlock(const ResNet& resnet, const std::vector<Convolution::Options>& convolutions,
                std::int64_t stride)
      : in_(convolutions.front().in), stride_(stride) {
    for (const auto& convolution : convolutions) {
      const std::string number = std::to_string(stages_.size() + 1);
      const bool last = &convolution == &convolutions.back();
      auto layer = register_module("conv" + number, std::make_shared<Convolution>(convolution));
      if (last && resnet.shortcut == ResNet::Shortcut::projection)
        project(convolution.out, resnet.norm);
      const auto norm = norm_of(resnet.norm, convolution.out, last ? resnet.last_gamma : 1);
      stages_.push_back({layer, register_module("bn" + number, std::make_shared<Norm>(norm))});
    }
  }

  at::Tensor forward(const at::Tensor& input) {
    at::Tensor x = input;
    for (std::size_t i = 0; i + 1 < stages_.size(); ++i) x = apply(stages_[i], x, Activation::relu);
    x = stages_.back().convolution->forward(x);
    const at::Tensor residual = shortcut(input, x.size(1));
    return stages_.back().norm->forward(x, Activation::relu, residual);
  }

 private:
  static at::Tensor apply(Stage& stage, const at::Tensor& x, Activation activation) {
    return stage.norm->forward(stage.convolution->forward(x), activation);
  }

  at::Tensor shortcut(const at::Tensor& input, std::int64_t channels) {
    if (projection_) return apply(*projection_, input, Activation::none);
    return keeps_shape(channels) ? input : widened(input, stride_, channels);
  }

  bool keeps_shape(std::int64_t out) const { return stride_ == 1 && in_ == out; }

  void project(std::int64_t out, const Norm::Options& norm) {
    if (keeps_shape(out)) return;
    auto both = register_module("downsample", std::make_shared<torch::nn::Module>());
    const Convolution::Options options = {.in = in_, .out = out, .kernel = 1, .stride = stride_};
    projection_ = {both->register_module("0", std::make_shared<Convolution>(options)),
                   both->register_module("1", std::make_shared<Norm>(norm_of(norm, out)))};
  }

  std::int64_t in_;
  std::int64_t stride_;
  std::vector<Stage> stages_;
  std::optional<Stage> projection_;
};

std::vector<Convolution::Options> block_convolutions(ResNet::Block block, std::int64_t in,
                                                     std::int64_t width, std::int64_t stride) {
  if (block == ResNet::Block::basic)
    return {{.in = in, .out = width, .stride = stride}, {.in = width, .out = width}};
  return {{.in = in, .out = width, .kernel = 1},
          {.in = width, .out = width, .stride = stride},
          {.in = width, .out = 4 * width, .kernel = 1}};
}

class ResNetBody final : public Body {
 public:
  ResNetBody(const ResNet& resnet, std::int64_t channels, int classes) {
    const bool pooled = resnet.stem == ResNet::Stem::imagenet;
    Convolution::Options first = {.in = channels, .out = resnet.width};
    if (pooled) first = {.in = channels, .out = resnet.width, .kernel = 7, .stride = 2};
    first_ = register_module("conv1", std::make_shared<Convolution>(first));
    norm_ = register_module("bn1", std::make_shared<Norm>(norm_of(resnet.norm, resnet.width)));
    add_block([this](const at::Tensor& x) {
      return norm_->forward(first_->forward(x), Activation::relu);
    });
    if (pooled) extend_block([](const at::Tensor& x) { return at::max_pool2d(x, 3, 2, 1); });
    std::int64_t in = resnet.width;
    for (std::size_t stage = 0; stage < resnet.blocks.size(); ++stage) in = add(resnet, stage, in);
    extend_block([](const at::Tensor& x) { return x.mean({2, 3}); });
    const Linear::Options last = {
        .in = in, .out = classes, .deviation = resnet.classifier_deviation};
    last_ = register_module("fc", std::make_shared<Linear>(last));
    add_block([this](const at::Tensor& x) { return last_->forward(x); }, Block::Kind::linear);
  }

 private:
  /// Adds the blocks of a stage; returns the channels of its output.
  std::int64_t add(const ResNet& resnet, std::size_t stage, std::int64_t in) {
    auto folder =
        register_module("layer" + std::to_string(stage + 1), std::make_shared<torch::nn::Module>());
    for (int i = 0; i < resnet.blocks[stage]; ++i) {
      const std::int64_t stride = i == 0 && stage > 0 ? 2 : 1;
      const auto convolutions = block_convolutions(resnet.block, in, resnet.width << stage, stride);
      const auto block = folder->register_module(
          std::to_string(i), std::make_shared<ResidualBlock>(resnet, convolutions, stride));
      add_block([block](const at::Tensor& x) { return block->forward(x); });
      in = convolutions.back().out;
    }
    return in;
  }

  std::shared_ptr<Convolution> first_;
  std::shared_ptr<Norm> norm_;
  std::shared_ptr<Linear> last_;
};

}  // namespace

Net make_resnet(const ResNet& resnet, const Input& input, int classes) {
  if (resnet.norm.kind == Norm::Kind::group && resnet.width % resnet.norm.groups != 0)
    throw base::Error(
        base::Fault::usage,
        fmt::format("groups = {0} does not divide the {1} channels of a layer; choose "
                    "groups that divide the model's width = {1}",
                    resnet.norm.groups, resnet.width));
  return {std::make_shared<ResNetBody>(resnet, input.channels, classes), input, resnet.order};
}

}  // namespace parajoule::nn
