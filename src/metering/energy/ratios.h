#pragma once

// The definitions of the ratios by which runs are compared. `figures` applies them to a span, and
// reports to the means of repeats, whose spread follows from the exponents.

namespace parajoule::energy {

/// factor * kWh^energy * (device hours)^hours
struct Ratio {
  double factor;
  int energy, hours;  ///< -1, 0 or 1

  constexpr double of(double kilowatt_hours, double device_hours) const {
    const auto apply = [](double value, double number, int exponent) {
      if (exponent == 0) return value;
      return exponent > 0 ? value * number : value / number;
    };
    return apply(apply(factor, kilowatt_hours, energy), device_hours, hours);
  }
};

inline constexpr Ratio kilowatt_hours_per_device_hour{.factor = 1, .energy = 1, .hours = -1};

/// `count` is that of samples or passes.
constexpr Ratio per_device_hour(double count) {
  return {.factor = count, .energy = 0, .hours = -1};
}

constexpr Ratio watt_hours_per_1000_samples(double samples) {
  return {.factor = 1e6 / samples, .energy = 1, .hours = 0};
}

}  // namespace parajoule::energy
