#include "training/data/following.h"

#include <utility>

#include "base/error.h"

namespace parajoule::data {

Following::Following(std::unique_ptr<weather::Series> series, std::int64_t steps)
    : series_(std::move(series)),
      steps_(steps),
      starts_(series_->size() > 0 ? series_->cases(steps) : std::vector<std::int64_t>()) {
  base::ensure(steps >= 1, "a forecast looks ahead");
}

Target Following::target() const {
  const auto [channels, height, width] = series_->shape();
  return {.element = base::Element::float32,
          .shape = {.channels = steps_ * channels, .height = height, .width = width}};
}

int Following::fill(std::int64_t index, const View& view, const Room& room) const {
  base::ensure(view.axes == Axes::channels_first, "fields lie channel by channel");
  const std::int64_t start = starts_[std::size_t(index)];
  series_->read(start, room.input);
  const std::span<float> next = room.target.as<float>();
  const std::size_t floats = series_->shape().count();
  for (std::int64_t step = 0; step < steps_; ++step)
    series_->read(start + step + 1, next.subspan(std::size_t(step) * floats, floats));
  return 0;
}

}  // namespace parajoule::data
