// A generated task: a fixed random network with one hidden layer, the teacher, labels white noise.
// Training labels are drawn from its softmax, and a validation label is its most likely class. So
// gradients are noisy, which makes the critical batch large, while an error of zero is possible.
//
// The data are the same on every platform, because all arithmetic is that of IEEE 754 in a fixed
// order. The only logarithms are rounded to far fewer digits than libraries agree on.

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "base/seed.h"
#include "training/data/sets.h"
#include "training/data/small_pictures.h"

namespace parajoule::data {
namespace {

class Teacher {
 public:
  static constexpr std::size_t side = 6, pixels = side * side, classes = 10;

  Teacher();
  /// Draws so many images and labels them.
  Stored::Content samples(std::size_t count, Split split) const;

 private:
  /// The outputs are padded to whole vector registers.
  static constexpr std::size_t hidden = 32, padded_classes = 16;
  using Logits = std::array<float, padded_classes>;
  /// Each purpose has a stream of its own, which no run's seed changes.
  enum class Draw : std::uint8_t { weights, calibration, training, validation };

  static base::Stream stream_of(Draw draw) { return {std::uint64_t(draw)}; }
  static void fill_randomly(std::span<std::uint8_t> bytes, base::Stream& stream);
  PARAJOULE_VECTORISED Logits logits(const std::uint8_t* image) const;
  void standardise_logits();

  std::array<std::array<float, hidden>, pixels> first_{};
  std::array<Logits, hidden> second_{};
  Logits bias_{};
  std::array<float, 256> gumbel_quantiles_{};
};

Teacher::Teacher() {
  base::Stream stream = stream_of(Draw::weights);
  for (auto& row : first_)
    for (float& weight : row) weight = float(stream.uniform(-1, 1));
  for (Logits& row : second_)
    for (float& weight : std::span(row).first(classes)) weight = float(stream.uniform(-1, 1));
  standardise_logits();
  for (double rank = 0.5; float& quantile : gumbel_quantiles_)
    quantile = float(std::round(-64 * std::log(-std::log(rank++ / 256))) / 64);
}

void Teacher::fill_randomly(std::span<std::uint8_t> bytes, base::Stream& stream) {
  std::uint64_t bits = 0;
#pragma GCC unroll 48
  for (std::size_t i = 0; i < bytes.size(); ++i, bits >>= 8) {
    if (i % 8 == 0) bits = stream();
    bytes[i] = std::uint8_t(bits);
  }
}

PARAJOULE_VECTORISED Teacher::Logits Teacher::logits(const std::uint8_t* image) const {
  std::array<float, pixels> centred{};
  for (std::size_t i = 0; i < pixels; ++i) centred[i] = float(image[i]) - 127.5F;
  std::array<float, hidden> units{};
#pragma GCC unroll 1
  for (std::size_t i = 0; i < pixels; ++i)
    for (std::size_t j = 0; j < hidden; ++j) units[j] += centred[i] * first_[i][j];
  for (float& unit : units) unit = unit > 0 ? unit : 0;
  Logits sums = bias_;
#pragma GCC unroll 1
  for (std::size_t i = 0; i < hidden; ++i)
    for (std::size_t j = 0; j < padded_classes; ++j) sums[j] += units[i] * second_[i][j];
  return sums;
}

/// All logits get the mean 0 and the same deviation, so that the classes are about equally
/// frequent.
void Teacher::standardise_logits() {
  constexpr int count = 4096;
  constexpr double deviation = 1.5;
  base::Stream stream = stream_of(Draw::calibration);
  std::array<double, classes> means{}, squares{};
  for (int sample = 0; sample < count; ++sample) {
    std::array<std::uint8_t, pixels> image{};
    fill_randomly(image, stream);
    const Logits found = logits(image.data());
    for (std::size_t j = 0; j < classes; ++j) {
      means[j] += double(found[j]) / count;
      squares[j] += double(found[j]) * double(found[j]) / count;
    }
  }
  for (std::size_t j = 0; j < classes; ++j) {
    const double scale = deviation / std::sqrt(squares[j] - means[j] * means[j]);
    for (Logits& row : second_) row[j] *= float(scale);
    bias_[j] = float(-means[j] * scale);
  }
}

// The largest logit after adding Gumbel noise is a draw from the softmax.
Stored::Content Teacher::samples(std::size_t count, Split split) const {
  Stored::Content content{.shape = {.channels = 1, .height = side, .width = side}};
  content.pixels.resize(count * pixels);
  content.labels.resize(count);
  for (std::size_t j = 0; j < classes; ++j) content.class_names.push_back(std::to_string(j));
  base::Stream stream = stream_of(split == Split::training ? Draw::training : Draw::validation);
  for (std::size_t i = 0; i < count; ++i) {
    const std::span image = std::span(content.pixels).subspan(i * pixels, pixels);
    fill_randomly(image, stream);
    Logits scores = logits(image.data());
    if (split == Split::training) {
      std::array<std::uint8_t, classes> noise{};
      fill_randomly(noise, stream);
      for (std::size_t j = 0; j < classes; ++j) scores[j] += gumbel_quantiles_[noise[j]];
    }
    content.labels[i] = std::max_element(scores.begin(), scores.begin() + classes) - scores.begin();
  }
  return content;
}

std::unique_ptr<Dataset> open_teacher(const base::Settings& /*settings*/, Split split) {
  constexpr float deviation = 73.9F;  // of uniform bytes
  const Normalisation::Channel standard{.scale = 1 / deviation, .shift = -127.5F / deviation};
  return std::make_unique<Stored>(
      Teacher().samples(split == Split::training ? 409'600 : 20'000, split),
      Stored::Looks{.normalisation = {.channels = {standard}}});
}

}  // namespace

Kind teacher() {
  return {.name = "teacher",
          .summary =
              "429 600 generated images of noise, 6x6; a random network sorts them into 10 classes",
          .options = {},
          .open = open_teacher};
}

}  // namespace parajoule::data
