#include <algorithm>
#include <cmath>

#include "metering/energy/integrate.h"

namespace parajoule::energy {

using base::Seconds;
using base::Watts;

namespace {

/// What readings in the spans leave open, as a variance.
double variance_of(const Laid& readings, double readings_an_update) {
  double scatter = 0, bridged = 0;
  Extent extent;
  for (std::size_t i = 0; i < readings.pieces.size(); ++i) {
    const Piece& piece = readings.pieces[i];
    const double time = readings.parts[i].time.count();
    if (time <= 0) continue;
    scatter += squared(piece.jump * time) / 2;
    if (piece.bridged) bridged += squared(time);
    extent.take(piece.from);
    extent.take(piece.to);
  }
  return scatter * squared(readings_an_update) + squared(extent.width()) * bridged / 12;
}

/// How far the power moves around an end of a span, watts.
double jump_at(const std::vector<Point>& points, Seconds end, Seconds reach) {
  const auto first = std::ranges::lower_bound(points, end - reach, {}, &Point::at);
  const auto last = std::ranges::upper_bound(points, end + reach, {}, &Point::at);
  Extent powers;
  for (auto point = first; point < last; ++point) powers.take(point->value);
  return first < last ? powers.width() : 0;
}

std::optional<Watts> highest(const std::vector<Point>& points, Span span) {
  std::optional<Watts> peak;
  for (const Point& point : points)
    if (point.at >= span.begin && point.at <= span.end)
      peak = std::max(peak.value_or(Watts{point.value}), Watts{point.value});
  return peak;
}

}  // namespace

Integral integrate_power(const Series& series, const Laid& readings, Span hull) {
  const Seconds usual = usual_distance(readings.points);
  const Seconds window = series.description.window.value_or(Seconds(0));
  const double readings_an_update = std::max(1.0, readings.found_period.value_or(usual) / usual);
  const Seconds reach = window + readings.update + usual;
  const double jumps =
      jump_at(readings.points, hull.begin, reach) + jump_at(readings.points, hull.end, reach);
  const base::Joules ends = Watts{jumps} * (window / 8 + readings.update / 4);
  const double rounding = series.description.resolution.value_or(0) * readings.covered().count();
  const base::Joules scatter =
      half_width(variance_of(readings, readings_an_update) + squared(rounding) / 12);
  return {.energy = readings.energy(),
          .peak = highest(readings.points, hull),
          .resolution = {std::hypot(scatter.value, ends.value)},
          .covered = readings.covered()};
}

}  // namespace parajoule::energy
