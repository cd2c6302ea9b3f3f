#include "training/nn/spectrum.h"

#include <cmath>
#include <numbers>
#include <numeric>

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

}  // namespace parajoule::nn
