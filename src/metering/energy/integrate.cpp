#include "metering/energy/integrate.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "metering/energy/division.h"
#include "metering/energy/timing.h"

namespace parajoule::energy {

using base::Joules;
using base::Seconds;

namespace {

/// A number that its own uncertainty nearly swallows is said to be one.
void judge_shortness(Integral& integral) {
  if (integral.energy && integral.resolution * 2 > *integral.energy)
    integral.remarks.push_back("too short to be measured well");
}

/// What several spans have beside the errors of one.
Joules error_between(const Series& series, const Laid& readings, Span hull) {
  const Description& source = series.description;
  const bool counter = source.quantity == Quantity::energy;
  const Seconds window = source.window.value_or(Seconds(0));
  return Division({.pieces = readings.pieces,
                   .parts = readings.parts,
                   .hull = hull,
                   .update = readings.update,
                   .renewal = std::max(readings.update, window),
                   .changes_found = counter && finds_changes(readings.points, readings.update),
                   .step = counter ? source.resolution.value_or(0) : 0})
      .error();
}

}  // namespace

Joules Laid::energy() const {
  Joules sum{};
  for (const Part& part : parts) sum += Joules{part.joules};
  return sum;
}

Seconds Laid::covered() const {
  Seconds sum{0};
  for (const Part& part : parts) sum += part.time;
  return sum;
}

Integral integrate(const Series& series, std::span<const Span> spans) {
  const Description& source = series.description;
  const bool counter = source.quantity == Quantity::energy;
  const Span hull{spans.front().begin, spans.back().end};
  const Seconds back = counter ? Seconds(0) : source.window.value_or(Seconds(0)) / 2;
  Laid readings{.points = points_of(series, back), .found_period = found_update_period(series)};
  if (readings.points.size() < 2) return without_number(series, hull, "fewer than two readings");
  readings.update = std::max(source.update_period.value_or(Seconds(0)),
                             readings.found_period.value_or(Seconds(0)));
  readings.pieces = counter ? pieces_of_counter(readings.points, readings.update)
                            : pieces_of_power(readings.points, back);
  readings.parts = parts_in(readings.pieces, spans);
  if (readings.covered() <= Seconds(0))
    return without_number(series, hull, "no readings in this period");
  Integral integral =
      counter ? integrate_counter(series, readings, hull) : integrate_power(series, readings, hull);
  if (!integral.energy) return integral;
  if (spans.size() > 1)
    integral.resolution = {
        std::hypot(integral.resolution.value, error_between(series, readings, hull).value)};
  integral.found_period = readings.found_period;
  for (std::string& gap : gaps_told(series, hull)) integral.remarks.push_back(std::move(gap));
  judge_shortness(integral);
  return integral;
}

Joules half_width(double variance) { return {1.96 * std::sqrt(variance)}; }

Integral without_number(const Series& series, Span span, std::string why) {
  Integral integral{.remarks = {std::move(why)}};
  for (std::string& gap : gaps_told(series, span)) integral.remarks.push_back(std::move(gap));
  return integral;
}

}  // namespace parajoule::energy
