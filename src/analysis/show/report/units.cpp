#include "analysis/show/report/units.h"

#include <algorithm>

namespace parajoule::report {
namespace {

bool is_small(double largest) { return largest > 0 && largest < 0.1; }

}  // namespace

Units fitting_units(const std::vector<Point>& points) {
  double energy = 0, power = 0, minutes = 0;
  for (const Point& point : points) {
    if (point.energy_kwh) energy = std::max(energy, point.energy_kwh->mean);
    if (const auto mean = energy_per_device_hour(point)) power = std::max(power, mean->value);
    minutes = std::max(minutes, 60 * point.wall_hours().value_or(0));
  }
  Units units;
  if (is_small(energy)) units.energy = {"Wh", 1000};
  if (is_small(power)) units.power = {"W", 1000};
  constexpr double brief = 3, lengthy = 600;  // minutes
  if (minutes > 0 && minutes < brief) units.time = {"s", 60};
  if (minutes > lengthy) units.time = {"h", 1.0 / 60};
  return units;
}

double in(const Unit& unit, double kilo) { return unit.in_a_kilo * kilo; }

Derived in(const Unit& unit, const Derived& kilo) {
  Derived number{.value = in(unit, kilo.value), .half_unit = in(unit, kilo.half_unit)};
  if (kilo.half_width) number.half_width = in(unit, *kilo.half_width);
  if (kilo.deviation) number.deviation = in(unit, *kilo.deviation);
  return number;
}

std::optional<Derived> in(const Unit& unit, const std::optional<Derived>& kilo) {
  return kilo ? std::optional(in(unit, *kilo)) : std::nullopt;
}

}  // namespace parajoule::report
