#pragma once

// Which unit a page tells its energies and powers in. Inside they are kilowatt hours and kilowatts.

#include <optional>
#include <string>
#include <vector>

#include "analysis/show/report/derived.h"
#include "analysis/show/report/terms.h"

namespace parajoule::report {

struct Unit {
  std::string name;
  double in_a_kilo = 1;  ///< how many of it are a kilowatt, a kilowatt hour, or a minute
};

struct Units {
  Unit energy{"kWh"};
  Unit power{"kW"};
  Unit time{"min"};
};

/// Watt hours where the kilowatt hours of all configurations would begin with 0.0, and watts where
/// the kilowatts of all devices would: one unit for all energies of a page, one for all powers, and
/// one for all times.
Units fitting_units(const std::vector<Point>& points);

/// A number of kilowatts or kilowatt hours in another unit.
double in(const Unit& unit, double kilo);
Derived in(const Unit& unit, const Derived& kilo);
std::optional<Derived> in(const Unit& unit, const std::optional<Derived>& kilo);

}  // namespace parajoule::report
