#include <algorithm>
#include <string>

#include "training/nn/classifiers.h"
#include "training/nn/dropout.h"

namespace parajoule::nn {
namespace {

class VggBody final : public Body {
 public:
  VggBody(const Vgg& o, const Input& input, int classes) {
    const std::int64_t features = add_features(o, input);
    const auto classifier = register_module("classifier", std::make_shared<Module>());
    // Dropout acts on a block's input, which is whole even if the block has only some of its rows.
    const auto add = [&](const char* name, const Linear::Options& options, double dropout) {
      const auto layer = classifier->register_module(name, std::make_shared<Linear>(options));
      const Dropout drop{this, blocks().size(), dropout};
      add_block([layer, drop](const at::Tensor& x) { return layer->forward(drop(x)); },
                Block::Kind::linear);
    };
    add("0", {.in = features, .out = o.hidden, .activation = Activation::relu}, 0);
    add("3", {.in = o.hidden, .out = o.hidden, .activation = Activation::relu}, o.dropout);
    add("6", {.in = o.hidden, .out = classes}, o.dropout);
  }

  bool shaped_without_values() const override { return true; }

 private:
  /// Returns the number of features of a sample.
  std::int64_t add_features(const Vgg& o, Input shape) {
    const auto features = register_module("features", std::make_shared<Module>());
    for (int stage = 0; stage < std::ssize(o.convolutions); ++stage) {
      for (int i = 0; i < o.convolutions[std::size_t(stage)]; ++i) {
        const Convolution::Options options{
            .in = shape.channels, .out = o.width << std::min(stage, 3), .bias = true};
        // torchvision also numbers each ReLU and pooling.
        const auto layer =
            features->register_module(std::to_string(2 * std::ssize(blocks()) + stage),
                                      std::make_shared<Convolution>(options));
        add_block([layer](const at::Tensor& x) -> at::Tensor {
          const at::Tensor y = layer->forward(x);
          return y.is_meta() ? y : y.relu_();
        });
        shape.channels = options.out;
      }
      const std::int64_t down = shape.height > 1 ? 2 : 1, across = shape.width > 1 ? 2 : 1;
      extend_block([=](const at::Tensor& x) { return at::max_pool2d(x, {down, across}); });
      shape = {shape.channels, shape.height / down, shape.width / across};
    }
    extend_block([](const at::Tensor& x) { return x.flatten(1); });
    return shape.channels * shape.height * shape.width;
  }
};

}  // namespace

Net make_vgg(const Vgg& options, const Input& input, int classes) {
  return {std::make_shared<VggBody>(options, input, classes), input, options.order};
}

}  // namespace parajoule::nn
