#include "training/weather/survey.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/shape.h"

namespace parajoule::weather {

Survey::Survey(const base::Shape& shape, std::int64_t steps)
    : cells_(std::size_t(shape.height * shape.width)),
      sums_(std::size_t(shape.channels)),
      missing_(shape.count()),
      training_(shape.count()),
      above_(shape.count()),
      seen_(std::size_t(shape.channels)),
      steps_(std::size_t(steps), Step::complete) {}

void Survey::add(const Plane& plane, std::span<const float> values) {
  Surveyed& counted = sums_[plane.variable].counted;
  const auto missing = std::ranges::count_if(values, [](float v) { return std::isnan(v); });
  Step& step = steps_[std::size_t(plane.step)];
  if (std::size_t(missing) == cells_) {
    ++counted.absent;
    step = Step::absent;
    return;
  }
  ++seen_[plane.variable];
  if (missing > 0) {
    ++counted.in_part;
    counted.marked += std::min<std::int64_t>(plane.marked, missing);
    counted.not_a_number += std::max<std::int64_t>(missing - plane.marked, 0);
    step = std::max(step, Step::in_part);
    std::int32_t* const to = missing_.data() + plane.variable * cells_;
    for (std::size_t i = 0; i < cells_; ++i) to[i] += std::isnan(values[i]) ? 1 : 0;
  }
  if (plane.training) add_training(plane, values);
}

void Survey::add_training(const Plane& plane, std::span<const float> values) {
  Sums& sums = sums_[plane.variable];
  Surveyed& counted = sums.counted;
  if (counted.values == 0) {
    sums.pivot = *std::ranges::find_if(values, [](float v) { return !std::isnan(v); });
    counted.least = counted.most = sums.pivot;
  }
  std::int32_t* const there = training_.data() + plane.variable * cells_;
  double* const above = above_.data() + plane.variable * cells_;
  for (std::size_t i = 0; i < cells_; ++i) {
    const double value = values[i];
    if (std::isnan(value)) continue;
    ++there[i];
    ++counted.values;
    above[i] += value - sums.pivot;
    sums.above += value - sums.pivot;
    sums.squares += (value - sums.pivot) * (value - sums.pivot);
    counted.least = std::min(counted.least, value);
    counted.most = std::max(counted.most, value);
  }
}

Surveyed Survey::of(std::size_t variable) const {
  const Sums& sums = sums_[variable];
  Surveyed found = sums.counted;
  if (found.values == 0) return found;
  const double above = sums.above / double(found.values);
  found.mean = sums.pivot + above;
  found.deviation = std::sqrt(std::max(sums.squares / double(found.values) - above * above, 0.0));
  return found;
}

std::vector<float> Survey::mask() const {
  constexpr std::int64_t part = 10;
  std::vector<float> mask(missing_.size());
  for (std::size_t i = 0; i < mask.size(); ++i)
    mask[i] = missing_[i] * part > seen_[i / cells_] || seen_[i / cells_] == 0 ? 0 : 1;
  return mask;
}

std::vector<float> Survey::climatology() const {
  std::vector<float> means(above_.size());
  for (std::size_t i = 0; i < means.size(); ++i) {
    const std::size_t variable = i / cells_;
    means[i] = float(training_[i] == 0 ? of(variable).mean
                                       : sums_[variable].pivot + above_[i] / training_[i]);
  }
  return means;
}

}  // namespace parajoule::weather
