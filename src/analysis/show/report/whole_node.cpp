#include "analysis/show/report/whole_node.h"

#include <algorithm>
#include <cmath>

#include "analysis/statistics/chance.h"

namespace parajoule::report {
namespace {

bool usable(const Point& point) {
  return point.energy_kwh && point.wall_hours() && point.nodes().value_or(0) > 0;
}

double node_hours(const Point& point) { return *point.wall_hours() * *point.nodes(); }

}  // namespace

std::optional<Unmetered> unmetered_of(const std::vector<Point>& points) {
  std::vector<double> parts, rest;
  for (const Point& point : points) {
    if (!point.whole_kwh || !usable(point)) continue;
    parts.push_back(point.energy_kwh->mean / node_hours(point));
    rest.push_back((point.whole_kwh->mean - point.energy_kwh->mean) / node_hours(point));
  }
  if (parts.empty()) return {};
  auto line = statistics::fit(statistics::line_design(parts), rest);
  if (line && line->coefficients[1].p >= statistics::level) line.reset();
  return Unmetered{.line = std::move(line),
                   .mean = *sample_of(rest),
                   .least = std::ranges::min(parts),
                   .most = std::ranges::max(parts)};
}

Unmetered::Rest Unmetered::of(const Point& point) const {
  const double hours = node_hours(point), parts = point.energy_kwh->mean / hours;
  Rest rest{.kwh = hours * mean.mean,
            .half_width = {},
            .within = parts >= least * 0.99 && parts <= most * 1.01};
  if (line) {
    const std::vector<double> at = {1, parts};
    rest.kwh = hours * line->at(at);
    rest.half_width = hours * half_width_of_prediction(*line, at);
  } else if (mean.deviation) {
    // Of one more run: its own scatter and the mean's.
    rest.half_width = hours * *half_width(mean) * std::sqrt(1.0 + mean.count);
  }
  return rest;
}

}  // namespace parajoule::report
