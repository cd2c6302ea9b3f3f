#pragma once

// A data set: numbered samples, each with what is to be learnt of it: a picture and its class, or
// fields and those that follow them. What a sample looks like depends on (seed, epoch, index)
// alone, never on ranks or threads.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/shape.h"
#include "base/vector.h"

namespace parajoule::data {

using base::Shape;

/// How a sample lies in memory: (C,H,W) or (H,W,C).
enum class Axes { channels_first, channels_last };

/// How samples are looked at: always the same way, or augmented by chance.
struct View {
  struct Chance {
    std::uint64_t seed = 0;
    std::int64_t epoch = 0;
  };
  std::optional<Chance> augmented = {};  ///< none: as in evaluation
  Axes axes = Axes::channels_first;

  static View evaluation() { return {}; }
  /// Drawn from base::stream(seed, Purpose::augmentation, epoch, index).
  static View training(std::uint64_t seed, std::int64_t epoch) {
    return {.augmented = {{seed, epoch}}};
  }
};

/// What is to be learnt of one sample: the number of its class, or values.
struct Target {
  base::Element element = base::Element::int64;  ///< float32 for values
  Shape shape = {.channels = 1, .height = 1, .width = 1};
};

/// Where one sample is read to.
struct Room {
  std::span<float> input;  ///< shape().count()
  base::Vector target;     ///< target().shape.count() of its element type
};

/// Reading is const and may be done by many threads at once.
class Dataset {
 public:
  virtual ~Dataset() = default;

  virtual std::int64_t size() const = 0;
  virtual Shape shape() const = 0;  ///< of what a model is given
  virtual Target target() const = 0;

  /// What a model gives for a sample: so many classes, or so many fields.
  virtual std::int64_t outputs() const = 0;

  /// Fills `room` with normalised values and the target. Returns how often a decoder had to mend
  /// damage. Throws Error{input} that names the file if the sample cannot be read, as far as this
  /// view needs it; Error{environment} if the machine is at fault.
  virtual int fill(std::int64_t index, const View& view, const Room& room) const = 0;

  /// What this is a part of; itself if of nothing.
  virtual const Dataset& whole() const { return *this; }
};

/// What reading one picture told beside its pixels.
struct Sample {
  std::int64_t label = 0;
  int warnings = 0;  ///< damage that the decoder mended
};

/// 8-bit pixels (H,W,C), 0 black ... 255.
struct Picture {
  int height = 0;
  int width = 0;
  int channels = 0;
  std::vector<std::uint8_t> pixels = {};
  int warnings = 0;  ///< damage that the decoder mended
};

/// Pictures, each of a class.
class Pictures : public Dataset {
 public:
  virtual const std::vector<std::string>& class_names() const = 0;
  std::int64_t classes() const { return std::int64_t(class_names().size()); }

  /// Without reading the picture.
  virtual std::int64_t label(std::int64_t index) const = 0;

  /// Writes the normalised picture, shape().count() floats, to `out`. Throws as `fill` does.
  virtual Sample read(std::int64_t index, const View& view, std::span<float> out) const = 0;

  /// The whole picture as stored, neither augmented nor resized. Throws as `read` does.
  virtual Picture picture(std::int64_t index) const = 0;

  Target target() const final { return {}; }
  std::int64_t outputs() const final { return classes(); }
  int fill(std::int64_t index, const View& view, const Room& room) const final {
    const Sample sample = read(index, view, room.input);
    room.target.as<std::int64_t>()[0] = sample.label;
    return sample.warnings;
  }
};

}  // namespace parajoule::data
