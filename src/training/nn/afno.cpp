#include "training/nn/afno.h"

#include <algorithm>

#include "training/nn/precision.h"

namespace parajoule::nn {

namespace {

/// (x + iy)(w[0] + i w[1]) + b[0] + i b[1], one matrix a block, as a product of real numbers: that
/// of (x, y), which lie side by side, and a matrix of twice the size.
///   x (blocks, modes, 2 in), w (2, blocks, in, out), b (2, blocks, out) -> (blocks, modes, 2 out)
at::Tensor complex_linear(const at::Tensor& x, const at::Tensor& w, const at::Tensor& b) {
  const at::Tensor real = w[0], imaginary = w[1];
  const at::Tensor matrix =
      at::cat({at::cat({real, imaginary}, 2), at::cat({-imaginary, real}, 2)}, 1);
  return at::baddbmm(at::cat({b[0], b[1]}, 1).unsqueeze(1), x, matrix);
}

}  // namespace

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

}  // namespace parajoule::nn
