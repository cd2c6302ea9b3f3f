#include "training/nn/gpt2.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "training/nn/attention.h"
#include "training/nn/linear.h"
#include "training/nn/tokens.h"

namespace parajoule::nn {
namespace {

class Attention final : public TokenLayer {
 public:
  Attention(std::int64_t heads, const Dropout& dropout) : heads_(heads), dropout_(dropout) {}
  std::vector<Initial> initials() const override { return {}; }
  /// There are two products, and a token sees (T + 1) / 2 tokens on average.
  std::int64_t multiply_adds(const at::Tensor& output) const override {
    return output.size(1) * (output.size(1) + 1) * output.size(2);
  }
  std::int64_t kept(const at::Tensor& output) const override {
    return heads_ * output.size(1) * (output.size(1) + 1) / 2;
  }

 private:
  at::Tensor compute(const at::Tensor& qkv) override {
    return causal_attention(qkv, heads_, dropout_.masks(qkv.size(0)));
  }
  std::vector<std::int64_t> shape_of(const at::Tensor& qkv) const override {
    return {qkv.size(0), qkv.size(1), qkv.size(2) / 3};
  }

  std::int64_t heads_;
  Dropout dropout_;
};

/// The last layer, whose weight is a parameter of the embedding.
class TiedHead final : public TokenLayer {
 public:
  explicit TiedHead(at::Tensor weight) : weight_(std::move(weight)) {}
  std::vector<Initial> initials() const override { return {}; }
  std::int64_t multiply_adds(const at::Tensor& output) const override {
    return output.size(1) * weight_.numel();
  }

 private:
  at::Tensor compute(const at::Tensor& x) override {
    return linear(x, weight_, {}, channel_loops::Activation::none);
  }
  std::vector<std::int64_t> shape_of(const at::Tensor& x) const override {
    return {x.size(0), x.size(1), weight_.size(0)};
  }

  at::Tensor weight_;
};

class Gpt2Body final : public Body {
 public:
  explicit Gpt2Body(const Gpt2& options) : o_(options) {
    const auto tokens = add<Embedding>(*this, "wte", o_.vocabulary, o_.width, deviation);
    const auto positions = add<Embedding>(*this, "wpe", o_.context, o_.width, deviation / 2);
    add_block(
        [tokens, positions, drop = next_dropout()](const at::Tensor& input) {
          const at::Tensor x = tokens->forward(input.flatten(1).to(at::kLong));
          const at::Tensor places = x.is_meta()
                                        ? at::empty({x.size(1)}, x.options())
                                        : at::arange(x.size(1), x.options().dtype(at::kLong));
          return drop(x + positions->forward(places.unsqueeze(0)));
        },
        Block::Kind::tied);
    const auto layers = add<Module>(*this, "h");
    for (std::int64_t i = 0; i < o_.layers; ++i)
      add_layer(*add<Module>(*layers, std::to_string(i)));
    const auto norm = add<LayerNorm>(*this, "ln_f", o_.width, epsilon);
    const auto head = add<TiedHead>(*this, "lm_head", tokens->weight());
    add_block([norm, head](const at::Tensor& x) { return head->forward(norm->forward(x)); });
  }

  bool shaped_without_values() const override { return true; }

 private:
  static constexpr double deviation = 0.02, epsilon = 1e-5;

  template <class Made, class... Arguments>
  static std::shared_ptr<Made> add(Module& parent, const std::string& name, Arguments... given) {
    return parent.register_module(name, std::make_shared<Made>(given...));
  }

  Dropout next_dropout() { return {this, dropouts_++, o_.dropout}; }

  void add_layer(Module& layer) {
    using Options = Projection::Options;
    const std::int64_t d = o_.width;
    // Section 2.3 of the paper scales the weights of N residual layers by 1 / sqrt(N).
    const double residual = deviation / std::sqrt(2 * double(o_.layers));
    const auto norm1 = add<LayerNorm>(layer, "ln_1", d, epsilon);
    const auto attn = add<Module>(layer, "attn");
    const auto qkv = add<Projection>(*attn, "c_attn", Options{.in = d, .out = 3 * d});
    const auto heads = add<Attention>(*attn, "heads", o_.heads, next_dropout());
    const auto mix =
        add<Projection>(*attn, "c_proj", Options{.in = d, .out = d, .deviation = residual});
    const auto norm2 = add<LayerNorm>(layer, "ln_2", d, epsilon);
    const auto mlp = add<Module>(layer, "mlp");
    const auto up =
        add<Projection>(*mlp, "c_fc", Options{.in = d, .out = 4 * d, .gelu = Gelu::tanh});
    const auto down =
        add<Projection>(*mlp, "c_proj", Options{.in = 4 * d, .out = d, .deviation = residual});
    add_block([=, drop = next_dropout()](const at::Tensor& x) {
      return x + drop(mix->forward(heads->forward(qkv->forward(norm1->forward(x)))));
    });
    extend_block([=, drop = next_dropout()](const at::Tensor& x) {
      return x + drop(down->forward(up->forward(norm2->forward(x))));
    });
  }

  Gpt2 o_;
  std::uint64_t dropouts_ = 0;
};

}  // namespace

Net make_gpt2(const Gpt2& options) {
  if (options.width % options.heads != 0)
    throw base::Error(
        base::Fault::usage,
        fmt::format("gpt2.heads = {}: must divide gpt2.width = {}", options.heads, options.width));
  return {std::make_shared<Gpt2Body>(options), {.width = options.context}, Order::contiguous};
}

std::vector<double> next_logits(Net& decoder, std::span<const std::int64_t> tokens) {
  const torch::NoGradGuard no_grad;
  tokens = tokens.last(std::min(tokens.size(), std::size_t(decoder.input().width)));
  at::Tensor x = at::tensor(at::IntArrayRef(tokens.data(), tokens.size()), at::kLong).unsqueeze(0);
  x = x.to(decoder.body().parameters().front().device());
  const std::span blocks(decoder.body().blocks());
  for (const Body::Block& block : blocks.first(blocks.size() - 1)) x = block.forward(x);
  x = blocks.back().forward(x.slice(1, -1)).cpu().to(at::kDouble);
  return {x.data_ptr<double>(), x.data_ptr<double>() + x.numel()};
}

}  // namespace parajoule::nn
