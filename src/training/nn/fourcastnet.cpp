#include "training/nn/fourcastnet.h"

#include <algorithm>
#include <cmath>
#include <numbers>
#include <numeric>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "training/nn/precision.h"
#include "training/nn/tokens.h"

namespace parajoule::nn {
namespace {

std::vector<std::int64_t> first(std::int64_t count) {
  std::vector<std::int64_t> numbers(static_cast<std::size_t>(count));
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

struct Waves {
  at::Tensor cosine, sine;  ///< (numbers, length), float64
};

/// Row n: cos and sin of 2 pi n x / length, x = 0 ... length - 1, divided by the root of length.
Waves waves(const std::vector<std::int64_t>& numbers, std::int64_t length) {
  const at::Tensor cosine = torch::empty({std::int64_t(numbers.size()), length}, at::kDouble);
  const at::Tensor sine = torch::empty_like(cosine);
  const double scale = 1 / std::sqrt(double(length));
  double *c = cosine.data_ptr<double>(), *s = sine.data_ptr<double>();
  for (const std::int64_t number : numbers) {
    for (std::int64_t x = 0; x < length; ++x) {
      // Reduced before it is multiplied, so that large numbers lose no digits; sin(pi) is 0.
      const std::int64_t turn = number * x % length;
      const double angle = 2 * std::numbers::pi * double(turn) / double(length);
      *c++ = scale * std::cos(angle);
      *s++ = 2 * turn == length ? 0 : scale * std::sin(angle);
    }
  }
  return {cosine, sine};
}

/// The same matrix times each of `values`.
at::Tensor times(const at::Tensor& matrix, const at::Tensor& values) {
  return matrix.expand({values.size(0), -1, -1}).bmm(values);
}

/// (x + iy)(w[0] + i w[1]) + b[0] + i b[1], one matrix a block, as a product of real numbers: that
/// of (x, y), which lie side by side, and a matrix of twice the size.
///   x (blocks, modes, 2 in), w (2, blocks, in, out), b (2, blocks, out) -> (blocks, modes, 2 out)
at::Tensor complex_linear(const at::Tensor& x, const at::Tensor& w, const at::Tensor& b) {
  const at::Tensor real = w[0], imaginary = w[1];
  const at::Tensor matrix =
      at::cat({at::cat({real, imaginary}, 2), at::cat({-imaginary, real}, 2)}, 1);
  return at::baddbmm(at::cat({b[0], b[1]}, 1).unsqueeze(1), x, matrix);
}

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

Spectrum::Spectrum(std::int64_t height, std::int64_t width, const Modes& modes)
    : height_(height),
      width_(width),
      rows_(std::int64_t(modes.rows.size())),
      columns_(modes.columns) {
  // e^{-ikx} of a real value
  const Waves along = waves(first(columns_), width);
  const at::Tensor zonal = at::cat({along.cosine, -along.sine});
  zonal_ = Constant(zonal);
  // (C - iS)(a + ib) = (Ca + Sb) + i(Cb - Sa)
  const auto [cosine, sine] = waves(modes.rows, height);
  meridional_ =
      Constant(at::cat({at::stack({cosine, sine}, 2), at::stack({-sine, cosine}, 2)}).flatten(1));
  const at::Tensor both = torch::full({columns_}, 2.0, at::kDouble);
  both[0] = 1;
  if (width % 2 == 0 && columns_ == width / 2 + 1) both[-1] = 1;
  synthesis_ = Constant(zonal.t() * both.repeat(2));
}

at::Tensor Spectrum::transform(const at::Tensor& field) const {
  const std::int64_t batch = field.size(0), depth = field.size(3);
  const at::Tensor lines =
      times(zonal_.like(field), field.reshape({batch * height_, width_, depth}));
  return times(meridional_.like(lines), lines.view({batch, height_ * 2, columns_ * depth}))
      .view({batch, 2, rows_, columns_, depth});
}

at::Tensor Spectrum::inverse(const at::Tensor& parts) const {
  const std::int64_t batch = parts.size(0), depth = parts.size(4);
  const at::Tensor lines =
      times(meridional_.like(parts).t(), parts.reshape({batch, 2 * rows_, columns_ * depth}));
  // No view to libtorch: what is added in place to one makes its way back several times as long.
  return at::_unsafe_view(
      times(synthesis_.like(lines), lines.view({batch * height_, 2 * columns_, depth})),
      {batch, height_, width_, depth});
}

Modes afno_modes(std::int64_t height, std::int64_t width, double fraction, bool published) {
  const std::int64_t n = height / 2 + 1, zonal = width / 2 + 1;
  const auto kept = std::int64_t(double(n) * fraction);
  Modes modes;
  if (published) {
    for (std::int64_t row = n - kept; row < std::min(n + kept, height); ++row)
      modes.rows.push_back(row);
    modes.columns = std::min(kept, zonal);
    return modes;
  }
  for (std::int64_t row = 0; row < height; ++row)
    if (std::min(row, height - row) < kept) modes.rows.push_back(row);
  modes.columns = std::int64_t(double(zonal) * fraction);
  return modes;
}

AfnoFilter::AfnoFilter(const Options& o)
    : options_(o),
      modes_(0),
      spectrum_(o.height, o.width, afno_modes(o.height, o.width, o.fraction, o.published_modes)) {
  const Modes modes = afno_modes(o.height, o.width, o.fraction, o.published_modes);
  modes_ = std::int64_t(modes.rows.size()) * modes.columns;
  const std::int64_t block = o.depth / o.blocks, hidden = block * o.hidden_factor;
  w1_ = register_parameter("w1", lazy_zeros({2, o.blocks, block, hidden}));
  b1_ = register_parameter("b1", lazy_zeros({2, o.blocks, hidden}));
  w2_ = register_parameter("w2", lazy_zeros({2, o.blocks, hidden, block}));
  b2_ = register_parameter("b2", lazy_zeros({2, o.blocks, block}));
}

at::Tensor AfnoFilter::compute(const at::Tensor& input) {
  const Unlowered exact;
  const at::Tensor values = input.to(w1_.scalar_type()).contiguous();
  at::Tensor filtered = spectrum_.inverse(perceptron(spectrum_.transform(values)));
  if (filtered.scalar_type() != input.scalar_type()) filtered = filtered.to(input.scalar_type());
  return options_.skip ? filtered.add_(input) : filtered;
}

at::Tensor AfnoFilter::perceptron(const at::Tensor& spectrum) const {
  const std::int64_t batch = spectrum.size(0), block = options_.depth / options_.blocks;
  const at::Tensor cut = spectrum.view({batch, 2, modes_, options_.blocks, block})
                             .permute({3, 0, 2, 1, 4})
                             .reshape({options_.blocks, -1, 2 * block});
  const at::Tensor hidden = complex_linear(cut, w1_, b1_).relu_();
  return at::softshrink(complex_linear(hidden, w2_, b2_), options_.sparsity)
      .view({options_.blocks, batch, modes_, 2, block})
      .permute({1, 3, 2, 0, 4})
      .reshape(spectrum.sizes());
}

std::vector<Initial> AfnoFilter::initials() const {
  return std::vector<Initial>(4, {.deviation = 0.02});
}

std::int64_t AfnoFilter::multiply_adds(const at::Tensor&) const {
  const std::int64_t block = options_.depth / options_.blocks;
  const std::int64_t real = 2 * options_.depth * block * options_.hidden_factor;
  return modes_ * 4 * real;
}

Net make_fourcastnet(const FourCastNet& options, const Input& input, int fields) {
  check(options, input, fields);
  return {std::make_shared<FourCastNetBody>(options, input, fields), input, Order::contiguous};
}

}  // namespace parajoule::nn
