#pragma once

#include <algorithm>
#include <cmath>
#include <string>

#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::plan {

/// A predicted number with its 95 % interval.
struct Value {
  double value = 0;
  double low = 0;
  double high = 0;

  bool covers(double measured) const { return low <= measured && measured <= high; }
  Value times(double factor) const { return {value * factor, low * factor, high * factor}; }
  /// The errors of the two positive factors are taken to be independent.
  Value times(const Value& other) const {
    const auto spread = [&](double Value::* bound) {
      return std::exp(
          std::hypot(std::log(this->*bound / value), std::log(other.*bound / other.value)));
    };
    return Value{1, 1 / spread(&Value::low), spread(&Value::high)}.times(value * other.value);
  }
  Value plus(double exactly) const { return {value + exactly, low + exactly, high + exactly}; }
  Value plus(const Value& other) const {
    return {value + other.value, low + other.low, high + other.high};
  }
  /// The same value, with an interval that contains these bounds too.
  Value covering(double least, double most) const {
    return {value, std::min(low, least), std::max(high, most)};
  }
};

/// For nlohmann::json.
void to_json(auto& json, const Value& value) {
  json = {{"value", value.value}, {"low", value.low}, {"high", value.high}};
}

// Predictions as a person reads them.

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
