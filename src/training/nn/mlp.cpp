#include <string>

#include "training/nn/classifiers.h"

namespace parajoule::nn {
namespace {

class Mlp final : public Body {
 public:
  Mlp(std::int64_t in, const std::vector<std::int64_t>& hidden, int classes) {
    for (std::int64_t out : hidden) {
      add({.in = in, .out = out, .activation = Activation::relu});
      in = out;
    }
    add({.in = in, .out = classes});
  }
  bool shaped_without_values() const override { return true; }

 private:
  void add(const Linear::Options& options) {
    const std::string name = "layer" + std::to_string(blocks().size() + 1);
    const auto layer = register_module(name, std::make_shared<Linear>(options));
    add_block([layer](const at::Tensor& x) { return layer->forward(x.flatten(1)); },
              Block::Kind::linear);
  }
};

}  // namespace

Net make_mlp(const std::vector<std::int64_t>& hidden, const Input& input, int classes) {
  const std::int64_t in = input.channels * input.height * input.width;
  return {std::make_shared<Mlp>(in, hidden, classes), input, Order::contiguous};
}

}  // namespace parajoule::nn
