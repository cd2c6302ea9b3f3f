#include "metering/energy/checked_source.h"

#include <optional>
#include <variant>

namespace parajoule::energy {

using base::Seconds;

std::vector<Standstill> standstills(const Series& series, Span span, Seconds shortest) {
  std::vector<Standstill> found;
  std::optional<Point> first;
  Seconds last{0};
  const auto end_standstill = [&](double next_step) {
    const Span still = Span{first->at, last}.within(span);
    if (still.length() > Seconds(0) && still.length() >= shortest)
      found.push_back({.span = still, .next_step = next_step});
  };
  for (const Row& row : series.rows) {
    const double* value = std::get_if<double>(&row.reading);
    if (value == nullptr) continue;
    if (first && *value != first->value) end_standstill(*value - first->value);
    if (!first || *value != first->value) first = Point{row.at, *value};
    last = row.at;
  }
  if (first) end_standstill(0);
  return found;
}

}  // namespace parajoule::energy
