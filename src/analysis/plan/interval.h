#pragma once

// Predictions as a person reads them.

#include <string>

#include "analysis/plan/value.h"

namespace parajoule::plan {

/// 48 min (44 - 67), 75 min (70 min - 1.6 h)
std::string time_text(const Value& seconds);
/// 1.5 h
std::string time_text(double seconds);
/// A time that somebody set, not rounded: 72 min, 2.7 h, 2 h 44 min.
std::string exact_time_text(double seconds);

struct EnergyUnitOfTable {
  double joules;
  const char* name;
};
/// One for all rows of a table, so that they can be compared.
EnergyUnitOfTable unit_of(double most_joules);

/// 29.6 kWh (27.9 - 34.5)
std::string energy_text(const Value& joules, const EnergyUnitOfTable& unit);
std::string energy_text(double joules, const EnergyUnitOfTable& unit);

/// Three digits that count: 0.290, 29.6, 1234.
std::string three_digits(double value);

}  // namespace parajoule::plan
