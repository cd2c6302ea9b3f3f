#pragma once

// Predictions as a person reads them.

#include <string>

#include "analysis/plan/value.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::plan {

using terminal::three_digits;

inline std::string time_text(const Value& seconds) {
  using base::Seconds;
  return terminal::approximate_time(Seconds(seconds.value), Seconds(seconds.low),
                                    Seconds(seconds.high));
}

/// One for all rows of a table, so that they can be compared.
inline terminal::EnergyUnit unit_of(base::Joules most) { return terminal::unit_for(most, {3600}); }

inline std::string energy_text(const Value& joules, const terminal::EnergyUnit& unit) {
  return unit.approximate({joules.value}, {joules.low}, {joules.high});
}

}  // namespace parajoule::plan
