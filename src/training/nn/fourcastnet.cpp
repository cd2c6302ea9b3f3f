#include "training/nn/fourcastnet.h"

#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "training/nn/afno.h"
#include "training/nn/tokens.h"

namespace parajoule::nn {

namespace {

/// Its layers have the names of the published program.
class AfnoBlock final : public torch::nn::Module {
 public:
  AfnoBlock(const AfnoFilter::Options& filter, std::int64_t hidden) {
    norm1_ = register_module("norm1", std::make_shared<LayerNorm>(filter.depth));
    filter_ = register_module("filter", std::make_shared<AfnoFilter>(filter));
    norm2_ = register_module("norm2", std::make_shared<LayerNorm>(filter.depth));
    auto mlp = register_module("mlp", std::make_shared<torch::nn::Module>());
    const auto layer = [&](const char* name, const Projection::Options& options) {
      return mlp->register_module(name, std::make_shared<Projection>(options));
    };
    first_ = layer("fc1", {.in = filter.depth, .out = hidden, .gelu = Gelu::exact});
    second_ = layer("fc2", {.in = hidden, .out = filter.depth});
  }

  at::Tensor forward(const at::Tensor& input) {
    const at::Tensor x = input + filter_->forward(norm1_->forward(input));
    return x + second_->forward(first_->forward(norm2_->forward(x)));
  }

 private:
  std::shared_ptr<LayerNorm> norm1_, norm2_;
  std::shared_ptr<AfnoFilter> filter_;
  std::shared_ptr<Projection> first_, second_;
};

class FourCastNetBody final : public Body {
 public:
  FourCastNetBody(const FourCastNet& o, const Input& input, int fields)
      : patch_(o.patch),
        norm_applied_(o.final_norm == FourCastNet::FinalNorm::applied),
        tendency_(o.target == FourCastNet::Target::tendency) {
    const std::int64_t height = input.height / o.patch, width = input.width / o.patch;
    const PatchEmbedding::Options first = {.in = input.channels, .out = o.width, .patch = o.patch};
    auto folder = register_module("patch_embed", std::make_shared<torch::nn::Module>());
    patches_ = folder->register_module("proj", std::make_shared<PatchEmbedding>(first));
    positions_ = register_module("pos_embed", std::make_shared<Positions>(height * width, o.width));
    add_block([this](const at::Tensor& x) { return positions_->forward(patches_->forward(x)); });
    const AfnoFilter::Options filter = {
        .height = height,
        .width = width,
        .depth = o.width,
        .blocks = o.blocks,
        .hidden_factor = o.hidden_factor,
        .sparsity = o.sparsity,
        .fraction = o.fraction,
        .published_modes = o.modes == FourCastNet::ModesKept::published,
        .skip = o.filter_skip};
    auto blocks = register_module("blocks", std::make_shared<torch::nn::Module>());
    for (std::int64_t i = 0; i < o.depth; ++i) {
      const auto block = blocks->register_module(
          std::to_string(i), std::make_shared<AfnoBlock>(filter, o.width * o.mlp_ratio));
      add_block([block](const at::Tensor& x) { return block->forward(x); });
    }
    norm_ = register_module("norm", std::make_shared<LayerNorm>(o.width));
    const Projection::Options head = {
        .in = o.width, .out = fields * o.patch * o.patch, .bias = Projection::Bias::none};
    head_ = register_module("head", std::make_shared<Projection>(head));
    add_block([this](const at::Tensor& x) {
      return joined_patches(head_->forward(norm_applied_ ? norm_->forward(x) : norm_->pass(x)),
                            patch_);
    });
  }

  at::Tensor forward(at::Tensor fields) override {
    return tendency_ ? fields + Body::forward(fields) : Body::forward(fields);
  }

  bool is_chain() const override { return !tendency_; }
  bool shaped_without_values() const override { return true; }

  std::vector<std::string> unused() const override {
    if (norm_applied_) return {};
    return {"norm.weight", "norm.bias"};
  }

 private:
  std::int64_t patch_;
  bool norm_applied_;
  bool tendency_;
  std::shared_ptr<PatchEmbedding> patches_;
  std::shared_ptr<Positions> positions_;
  std::shared_ptr<LayerNorm> norm_;
  std::shared_ptr<Projection> head_;
};

[[noreturn]] void refuse(const std::string& what) { throw base::Error(base::Fault::usage, what); }

void check(const FourCastNet& o, const Input& input, int fields) {
  if (o.target == FourCastNet::Target::tendency && fields != input.channels)
    refuse(
        fmt::format("fourcastnet.target = tendency: cannot predict {} fields from {}, the numbers "
                    "must be equal; use direct",
                    fields, input.channels));
  if (input.height % o.patch != 0 || input.width % o.patch != 0)
    refuse(fmt::format(
        "fourcastnet.patch = {0} does not divide fields of {1} x {2}; use one that divides both, "
        "or cut the fields: `parajoule data prepare ... --set multiple={0}`",
        o.patch, input.height, input.width));
  if (o.width % o.blocks != 0)
    refuse(fmt::format("fourcastnet.blocks = {} does not divide fourcastnet.width = {}", o.blocks,
                       o.width));
  const Modes modes = afno_modes(input.height / o.patch, input.width / o.patch, o.fraction,
                                 o.modes == FourCastNet::ModesKept::published);
  if (modes.rows.empty() || modes.columns == 0)
    refuse(fmt::format(
        "fourcastnet.fraction = {} leaves no frequency of {} x {} tokens; use a larger fraction",
        o.fraction, input.height / o.patch, input.width / o.patch));
}

}  // namespace

Net make_fourcastnet(const FourCastNet& options, const Input& input, int fields) {
  check(options, input, fields);
  return {std::make_shared<FourCastNetBody>(options, input, fields), input, Order::contiguous};
}

}  // namespace parajoule::nn
