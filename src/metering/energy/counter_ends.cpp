#include "metering/energy/counter_ends.h"

#include <cmath>
#include <numbers>
#include <variant>
#include <vector>

#include "metering/energy/points.h"

namespace parajoule::energy {

using base::Seconds;

namespace {

/// Between the readings of a counter; with too few of them from nothing to twice the greatest.
double range_of_power(const std::vector<Row>& rows) {
  Extent powers;
  int count = 0;
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const auto* before = std::get_if<double>(&rows[i - 1].reading);
    const auto* after = std::get_if<double>(&rows[i].reading);
    if (!before || !after) continue;
    powers.take((*after - *before) / (rows[i].at - rows[i - 1].at).count());
    ++count;
  }
  return count > 2 ? powers.width() : count > 0 ? 2 * powers.high : 0;
}

/// Moves a reading beside a run to the run's end, on the line to the next one within. Returns by
/// how much it may be wrong there; leaves it where it is if there is no such line.
double moved_to(Seconds end, Row& beside, const Row& within, double range) {
  auto* outer = std::get_if<double>(&beside.reading);
  const auto* inner = std::get_if<double>(&within.reading);
  if (!outer || !inner || within.at == end) return 0;
  const Seconds distance = within.at - beside.at;
  const double fraction = (end - beside.at) / distance;
  *outer += fraction * (*inner - *outer);
  beside.at = end;
  return range * std::fabs(distance.count()) * fraction * (1 - fraction);
}

}  // namespace

void end_within(Span span, Series& series) {
  std::vector<Row>& rows = series.rows;
  if (rows.size() < 2) return;
  const double range = range_of_power(rows);
  double first = 0, last = 0;
  if (rows.front().at < span.begin) first = moved_to(span.begin, rows[0], rows[1], range);
  if (rows.back().at > span.end)
    last = moved_to(span.end, rows.back(), rows[rows.size() - 2], range);
  if (first + last > 0)
    series.description.resolution = std::numbers::sqrt2 * std::hypot(first, last);
  std::erase_if(rows, [&](const Row& row) { return row.at < span.begin || row.at > span.end; });
}

}  // namespace parajoule::energy
