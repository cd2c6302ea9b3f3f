#include "training/weather/axes.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>

#include <fmt/format.h>

#include "base/error.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

using std::chrono::days;
using std::chrono::seconds;
using std::chrono::sys_seconds;

/// Coordinates in float32 are off by less, and no grid is finer.
constexpr double same = 1e-3;

/// 0 <= result < 360, but for what is nearly 360: that is nearly 0.
double turned(double longitude) {
  const double rest = longitude - 360 * std::floor(longitude / 360);
  return rest > 360 - same ? rest - 360 : rest;
}

void drop_doubles(std::vector<double>& sorted) {
  const auto twice =
      std::ranges::unique(sorted, [](double a, double b) { return std::abs(a - b) < same; });
  sorted.erase(twice.begin(), twice.end());
}

int month_of(sys_seconds time) {
  const std::chrono::year_month_day date(std::chrono::floor<days>(time));
  return int(date.year()) * 12 + int(unsigned(date.month())) - 1;
}

constexpr double mean_month = 30.4375 * 86400;  // seconds

/// Whether times that are `least` or more apart count months of the calendar: those are of unequal
/// lengths, unless somebody has counted them by their mean.
bool are_months(const std::vector<sys_seconds>& times, seconds least) {
  constexpr seconds shortest = days(28) - std::chrono::hours(1);
  if (least < shortest) return false;
  const double months = double(least.count()) / mean_month;
  const bool mean = std::abs(months - std::round(months)) < 1e-3 * months;
  const bool even = std::ranges::all_of(times, [&](sys_seconds time) {
    const seconds rest = (time - times.front()) % least;
    return std::min(rest, least - rest) < std::chrono::hours(1);
  });
  return mean || !even || times.size() == 2;
}

/// Whole minutes, if it is nearly that: times in float32 are off by seconds.
seconds rounded(seconds interval) {
  constexpr seconds minute(60);
  const auto near = (interval + minute / 2) / minute * minute;
  return interval >= 10 * minute ? near : interval;
}

}  // namespace

std::vector<double> common_latitudes(std::vector<double> latitudes) {
  std::ranges::sort(latitudes, std::greater<>());
  drop_doubles(latitudes);
  return latitudes;
}

std::vector<double> common_longitudes(std::vector<double> longitudes) {
  std::ranges::transform(longitudes, longitudes.begin(), turned);
  std::ranges::sort(longitudes);
  drop_doubles(longitudes);
  if (longitudes.size() < 2) return longitudes;
  // A part of the globe begins behind the widest gap between two neighbours.
  double widest = longitudes.front() + 360 - longitudes.back() + same;
  std::size_t first = 0;
  for (std::size_t i = 1; i < longitudes.size(); ++i)
    if (const double gap = longitudes[i] - longitudes[i - 1]; gap > widest) {
      widest = gap;
      first = i;
    }
  for (std::size_t i = first; first != 0 && i < longitudes.size(); ++i) longitudes[i] -= 360;
  std::ranges::rotate(longitudes, longitudes.begin() + std::ptrdiff_t(first));
  if (longitudes.front() < -180)
    for (double& longitude : longitudes) longitude += 360;
  return longitudes;
}

bool around_the_globe(std::span<const double> common) {
  if (common.size() < 2) return false;
  const double apart = common[1] - common[0];
  return std::abs(common.front() + 360 - common.back() - apart) < 0.01 * apart;
}

std::optional<std::vector<std::size_t>> places(std::span<const double> common,
                                               std::span<const double> given, double turn) {
  const auto key = [&](double value) { return turn != 0 ? turned(value) : value; };
  std::vector<std::pair<double, std::size_t>> sorted;
  for (std::size_t i = 0; i < given.size(); ++i) sorted.emplace_back(key(given[i]), i);
  std::ranges::sort(sorted);
  std::vector<std::size_t> found;
  for (const double wanted : common) {
    const auto at = std::ranges::lower_bound(sorted, std::pair(key(wanted) - same, std::size_t(0)));
    if (at == sorted.end() || !(at->first < key(wanted) + same)) return std::nullopt;
    found.push_back(at->second);
  }
  return found;
}

std::optional<std::int64_t> Timeline::step(sys_seconds time) const {
  if (interval.months != 0) {
    const int months = month_of(time) - month_of(begin);
    if (months < 0 || months % interval.months != 0) return std::nullopt;
    return months / interval.months;
  }
  const seconds since = time - begin + interval.span / 2;
  const std::int64_t step = since / interval.span;
  const seconds off = since - interval.span / 2 - step * interval.span;
  const bool near = std::abs(off.count()) * 50 <= interval.span.count();
  if (since.count() < 0 || !near) return std::nullopt;
  return step;
}

Timeline timeline(std::vector<sys_seconds> times) {
  std::ranges::sort(times);
  const auto twice = std::ranges::unique(times);
  times.erase(twice.begin(), twice.end());
  if (times.size() < 2)
    throw base::Error(base::Fault::input,
                      times.empty()
                          ? "there are no time steps; a series needs at least two"
                          : fmt::format("{} is the only time step; a series needs at least two",
                                        written(times[0])));
  seconds least = times[1] - times[0];
  for (std::size_t i = 2; i < times.size(); ++i) least = std::min(least, times[i] - times[i - 1]);
  Timeline found{.begin = times.front(), .interval = {}, .steps = 0};
  if (are_months(times, least))
    found.interval.months = int(std::lround(double(least.count()) / mean_month));
  else
    found.interval.span = rounded(least);
  for (const sys_seconds time : times) {
    const auto step = found.step(time);
    if (!step || (time != times.front() && *step < found.steps))
      throw base::Error(base::Fault::input,
                        fmt::format("{} does not fit into steps of {} starting at {}",
                                    written(time), found.interval.text(), written(found.begin)));
    found.steps = *step + 1;
  }
  return found;
}

}  // namespace parajoule::weather
