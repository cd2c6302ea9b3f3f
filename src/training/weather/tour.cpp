#include "training/weather/tour.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/text.h"
#include "training/weather/time_text.h"
#include "training/weather/weather_files.h"

namespace parajoule::weather {

namespace {

/// The first step that is not before the time in `text`.
std::int64_t step_from(const Timeline& timeline, std::string_view key, std::string_view text) {
  const auto time = time_in(text);
  if (!time)
    throw base::Error(base::Fault::usage,
                      fmt::format("weather.{} = {}: must be a time like 2016-01-01 00:00", key,
                                  base::shown(text)));
  std::int64_t step = 0;
  while (step < timeline.steps && after(timeline.begin, timeline.interval, step) < *time) ++step;
  return step;
}

Periods periods_of(const Timeline& timeline, const base::Settings& settings) {
  const std::string& validation = settings.word("validation_from");
  const std::string& test = settings.word("test_from");
  Periods periods{.validation = timeline.steps, .test = timeline.steps};
  if (!test.empty()) periods.test = step_from(timeline, "test_from", test);
  periods.validation = validation.empty() ? periods.test - periods.test / 4
                                          : step_from(timeline, "validation_from", validation);
  if (periods.validation > 0 && periods.validation < periods.test) return periods;
  throw base::Error(
      base::Fault::usage,
      fmt::format("weather.validation_from leaves {} steps for training and {} for validation; the "
                  "data cover {} to {}",
                  std::min(periods.validation, periods.test),
                  std::max<std::int64_t>(periods.test - periods.validation, 0),
                  written(timeline.begin),
                  written(after(timeline.begin, timeline.interval, timeline.steps - 1))));
}

}  // namespace

Tour::Tour(const base::Settings& settings, base::NowReading reading)
    : reading_(std::move(reading)),
      joined_(weather_fields(settings.word("files"), {.time_unit = settings.word("time_unit")},
                             reading_),
              {.variables = settings.word("variables"), .multiple = settings.whole("multiple")}),
      periods_(periods_of(joined_.timeline(), settings)),
      survey_(joined_.shape(), joined_.timeline().steps),
      plane_(joined_.latitudes().size() * joined_.longitudes().size()) {}

void Tour::go(const Taking& taking) {
  for (std::int64_t step = 0; step < joined_.timeline().steps; ++step)
    for (std::size_t v = 0; v < joined_.variables().size(); ++v) {
      const std::int64_t marked = read(step, v);
      const bool training = periods_.of(step) == Period::training;
      survey_.add({.step = step, .variable = v, .training = training, .marked = marked}, plane_);
      taking(step, v, plane_);
    }
  mask_ = survey_.mask();
  const bool masked = std::ranges::find(mask_, 0) != mask_.end();
  for (std::int64_t step = 0; step < joined_.timeline().steps; ++step)
    used_.push_back(survey_.complete(step) ||
                    (masked && !survey_.absent(step) && has_all_others(step)));
}

std::int64_t Tour::read(std::int64_t step, std::size_t variable) {
  if (joined_.has(step, variable)) reading_(joined_.file(step, variable));
  return joined_.read(step, variable, plane_);
}

/// Reads a step again, which lacks some values: whether only masked cells do.
bool Tour::has_all_others(std::int64_t step) {
  for (std::size_t v = 0; v < joined_.variables().size(); ++v) {
    read(step, v);
    const float* const mask = mask_.data() + v * plane_.size();
    for (std::size_t i = 0; i < plane_.size(); ++i)
      if (mask[i] != 0 && std::isnan(plane_[i])) return false;
  }
  return true;
}

}  // namespace parajoule::weather
