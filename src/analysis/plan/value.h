#pragma once

namespace parajoule::plan {

/// A predicted number with its 95 % interval.
struct Value {
  double value = 0;
  double low = 0;
  double high = 0;

  bool covers(double measured) const { return low <= measured && measured <= high; }
  Value times(double factor) const { return {value * factor, low * factor, high * factor}; }
  Value plus(double exactly) const { return {value + exactly, low + exactly, high + exactly}; }
};

}  // namespace parajoule::plan
