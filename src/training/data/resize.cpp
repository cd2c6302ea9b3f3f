#include "training/data/resize.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "base/error.h"

namespace parajoule::data {

namespace {

constexpr int channels = 3;

/// The decoder's own way to make a picture smaller differs from the triangle. With this many of its
/// pixels to a step, the mean difference to resizing the whole picture was at most 0.5 of 255 on
/// each of 16 photographs of 2 to 16 million pixels; with 2 it was 1.1 on the sharpest.
constexpr double least_steps_a_pixel = 2.5;

/// Four floats that the processor works on at once; the fourth channel is not looked at.
using Pixel = float __attribute__((vector_size(16)));

Pixel load(const float* from) {
  Pixel pixel;
  std::memcpy(&pixel, from, sizeof pixel);
  return pixel;
}

/// Rows of bytes, each with its weight.
struct Rows {
  const std::uint8_t* first;
  std::size_t stride;
  std::span<const float> weights;
};

PARAJOULE_VECTORISED void blend_one(const Rows& rows, float* out, std::size_t count) {
  const float a = rows.weights[0];
  for (std::size_t i = 0; i < count; ++i) out[i] += a * float(rows.first[i]);
}

PARAJOULE_VECTORISED void blend_two(const Rows& rows, float* out, std::size_t count) {
  const std::uint8_t* second = rows.first + rows.stride;
  const float a = rows.weights[0], b = rows.weights[1];
  for (std::size_t i = 0; i < count; ++i) out[i] += a * float(rows.first[i]) + b * float(second[i]);
}

PARAJOULE_VECTORISED void blend_four(const Rows& rows, float* out, std::size_t count) {
  const std::uint8_t* second = rows.first + rows.stride;
  const std::uint8_t* third = second + rows.stride;
  const std::uint8_t* fourth = third + rows.stride;
  const float a = rows.weights[0], b = rows.weights[1];
  const float c = rows.weights[2], d = rows.weights[3];
  for (std::size_t i = 0; i < count; ++i)
    out[i] += (a * float(rows.first[i]) + b * float(second[i])) +
              (c * float(third[i]) + d * float(fourth[i]));
}

void blend(Rows rows, std::span<float> out) {
  std::ranges::fill(out, 0.0f);
  while (!rows.weights.empty()) {
    const std::size_t left = rows.weights.size();
    const std::size_t taken = left >= 4 ? 4 : left >= 2 ? 2 : 1;
    (taken == 4 ? blend_four : taken == 2 ? blend_two : blend_one)(rows, out.data(), out.size());
    rows.first += taken * rows.stride;
    rows.weights = rows.weights.subspan(taken);
  }
}

/// Writes pixel `at` of the output.
class Pen {
 public:
  Pen(const Canvas& canvas, std::size_t pixels)
      : out_(canvas.out.data()),
        channel_(canvas.axes == Axes::channels_first ? pixels : 1),
        pixel_(canvas.axes == Axes::channels_first ? 1 : channels) {
    for (int c = 0; c < channels; ++c) {
      scale_[c] = canvas.normalisation.channels[std::size_t(c)].scale;
      shift_[c] = canvas.normalisation.channels[std::size_t(c)].shift;
    }
  }
  /// Unless it is the `last` of its row, the next pixel must be written after it.
  void write(std::size_t at, Pixel pixel, bool last) const {
    pixel = pixel * scale_ + shift_;
    if (pixel_ == channels && !last)
      std::memcpy(out_ + at * channels, &pixel, sizeof pixel);
    else
      for (std::size_t c = 0; c < channels; ++c) out_[at * pixel_ + c * channel_] = pixel[c];
  }

 private:
  float* out_;
  std::size_t channel_;  // floats from one channel to the next, and from one pixel to the next
  std::size_t pixel_;
  Pixel scale_{};
  Pixel shift_{};
};

/// Rows that are resized vertically, but not yet horizontally.
struct Band {
  static constexpr int most_rows = 8;
  const float* values;
  std::size_t stride;
  int left;  ///< the input pixel that they begin at
  int top;   ///< the output row of the first
};

/// The rows share each weight, and the loop whose length a processor cannot predict.
template <int rows>
void write_rows(const Taps& columns, const Band band, const Pen pen) {
  const auto width = std::size_t(columns.size());
  for (std::size_t x = 0; x < width; ++x) {
    const Taps::Tap tap = columns[int(x)];
    const float* from = band.values + channels * (tap.first - band.left);
    Pixel sums[rows] = {};
    for (const float weight : tap.weights) {
      for (int y = 0; y < rows; ++y) sums[y] += weight * load(from + y * band.stride);
      from += channels;
    }
    for (int y = 0; y < rows; ++y) pen.write((band.top + y) * width + x, sums[y], x + 1 == width);
  }
}

/// Half the width of the triangle, in pixels of the whole picture.
double reach_of(const Axis& axis, int shrink) { return std::max(axis.step, double(shrink)); }

struct Span {
  int first;
  int last;
};

Span seen(const Axis& axis) {
  const double reach = reach_of(axis, 1);
  const double begin = axis.begin + 0.5 * axis.step - reach;
  const double end = axis.begin + (axis.size - 0.5) * axis.step + reach;
  return {std::max(axis.first, int(std::floor(begin))), std::min(axis.last, int(std::ceil(end)))};
}

}  // namespace

Box seen(const Window& window) {
  const Span rows = seen(window.rows);
  const Span columns = seen(window.columns);
  return {.left = columns.first,
          .top = rows.first,
          .width = columns.last - columns.first,
          .height = rows.last - rows.first};
}

int shrink_for(const Window& window) {
  const double step = std::min(window.rows.step, window.columns.step);
  for (const int shrink : {8, 4, 2})
    if (step >= least_steps_a_pixel * shrink) return shrink;
  return 1;
}

Window resized(const Box& box, int height, int width) {
  return {.rows = {.begin = double(box.top),
                   .step = double(box.height) / height,
                   .size = height,
                   .first = box.top,
                   .last = box.bottom()},
          .columns = {.begin = double(box.left),
                      .step = double(box.width) / width,
                      .size = width,
                      .first = box.left,
                      .last = box.right()}};
}

Taps::Taps(const Axis& axis, int shrink) {
  const double reach = reach_of(axis, shrink);
  const int begin = axis.first / shrink;
  const int end = (axis.last + shrink - 1) / shrink;
  most_ = std::size_t(2 * reach / shrink) + 2;
  weights_.resize(most_ * std::size_t(axis.size));
  for (int k = 0; k < axis.size; ++k) {
    const double centre = axis.begin + (k + 0.5) * axis.step;
    const auto weight = [&](int i) { return 1 - std::abs((i + 0.5) * shrink - centre) / reach; };
    const int from = std::max(begin, int(std::floor((centre - reach) / shrink - 0.5)) + 1);
    const int to = std::min(end, int(std::ceil((centre + reach) / shrink - 0.5)));
    base::ensure(from < to && to - from <= int(most_), "an output pixel shows input pixels");
    double sum = 0;
    for (int i = from; i < to; ++i) sum += weight(i);
    float* weights = weights_.data() + std::size_t(k) * most_;
    for (int i = from; i < to; ++i) weights[i - from] = float(weight(i) / sum);
    firsts_.push_back(from);
    counts_.push_back(to - from);
  }
}

void Taps::reverse() {
  std::ranges::reverse(firsts_);
  std::ranges::reverse(counts_);
  for (std::size_t a = 0, b = firsts_.size() - 1; a < b; ++a, --b)
    std::swap_ranges(weights_.begin() + std::ptrdiff_t(a * most_),
                     weights_.begin() + std::ptrdiff_t((a + 1) * most_),
                     weights_.begin() + std::ptrdiff_t(b * most_));
}

void resize(const Part& part, const Window& window, std::vector<float>& row, const Canvas& canvas) {
  const Taps rows(window.rows, part.shrink);
  Taps columns(window.columns, part.shrink);
  const int left = columns[0].first;
  const Taps::Tap last = columns[columns.size() - 1];
  const int width = last.first + int(last.weights.size()) - left;
  if (window.mirrored) columns.reverse();
  const std::size_t stride = std::size_t(part.box.width) * channels;
  const std::size_t begin = std::size_t(left - part.box.left) * channels;
  const std::size_t floats = std::size_t(width) * channels;
  row.resize(Band::most_rows * floats + 1);
  base::ensure(part.box.left <= left && left + width <= part.box.right() &&
                   part.box.top <= rows[0].first &&
                   rows[rows.size() - 1].first + int(rows[rows.size() - 1].weights.size()) <=
                       part.box.bottom(),
               "the part holds all that the window looks at");
  const Pen pen(canvas, std::size_t(rows.size()) * std::size_t(columns.size()));
  for (int top = 0; top < rows.size();) {
    const int count = rows.size() - top < Band::most_rows ? 1 : Band::most_rows;
    for (int y = 0; y < count; ++y) {
      const Taps::Tap tap = rows[top + y];
      const std::uint8_t* first =
          part.pixels.data() + std::size_t(tap.first - part.box.top) * stride + begin;
      blend({first, stride, tap.weights}, std::span(row).subspan(y * floats, floats));
    }
    const auto write = count == 1 ? write_rows<1> : write_rows<Band::most_rows>;
    write(columns, {row.data(), floats, left, top}, pen);
    top += count;
  }
}

}  // namespace parajoule::data
