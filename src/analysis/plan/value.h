#pragma once

#include <algorithm>

namespace parajoule::plan {

/// A predicted number with its 95 % interval.
struct Value {
  double value = 0;
  double low = 0;
  double high = 0;

  bool covers(double measured) const { return low <= measured && measured <= high; }
  Value times(double factor) const { return {value * factor, low * factor, high * factor}; }
  Value plus(double exactly) const { return {value + exactly, low + exactly, high + exactly}; }
  Value plus(const Value& other) const {
    return {value + other.value, low + other.low, high + other.high};
  }
  /// The same value, with an interval that contains these bounds too.
  Value covering(double least, double most) const {
    return {value, std::min(low, least), std::max(high, most)};
  }
};

}  // namespace parajoule::plan
