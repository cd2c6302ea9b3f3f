#pragma once

// Coordinates that several files share, though each has them in its own order.

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "training/weather/series.h"

namespace parajoule::weather {

/// From north to south, each once.
std::vector<double> common_latitudes(std::vector<double> latitudes);

/// Eastward, each meridian once: of the whole globe from Greenwich on, of a part of it from its
/// western edge on, so that neighbours stay together. Not below -180, each next one larger.
std::vector<double> common_longitudes(std::vector<double> longitudes);

/// Whether they go round the globe at equal distances.
bool around_the_globe(std::span<const double> common_longitudes);

/// Where each of `common` stands in `given`; nothing if one is missing there. `turn` is what may be
/// between two equal ones: 360 for longitudes, 0 for latitudes.
std::optional<std::vector<std::size_t>> places(std::span<const double> common,
                                               std::span<const double> given, double turn);

/// Equally spaced times, from the first to the last. Some may be missing.
struct Timeline {
  std::chrono::sys_seconds begin;
  Interval interval;
  std::int64_t steps = 0;

  /// Which of them `time` is, if it is one: a few seconds off count as none.
  std::optional<std::int64_t> step(std::chrono::sys_seconds time) const;
};

/// Of times in any order. Those a month or more apart are counted in months of the calendar. Throws
/// Error{input} that names a time if it does not fit, or if there is one time only.
Timeline timeline(std::vector<std::chrono::sys_seconds> times);

}  // namespace parajoule::weather
