#pragma once

// How much the speed of a machine varies.

#include <cmath>
#include <span>

#include "base/quantity.h"

namespace parajoule::plan {

/// The pooled standard deviation of the logarithms of times.
class Variation {
 public:
  /// Times that would be equal on a steady machine.
  void add(std::span<const base::Seconds> times) {
    if (times.empty()) return;
    double mean = 0;
    for (const base::Seconds time : times) mean += std::log(time.count()) / double(times.size());
    for (const base::Seconds time : times) squares_ += std::pow(std::log(time.count()) - mean, 2);
    freedom_ += double(times.size() - 1);
  }

  /// Two such times differ by a factor of less than exp(this) in about 95 % of all cases.
  double exponent() const { return freedom_ > 0 ? 2 * std::sqrt(2 * squares_ / freedom_) : 0; }

 private:
  double squares_ = 0;
  double freedom_ = 0;
};

}  // namespace parajoule::plan
