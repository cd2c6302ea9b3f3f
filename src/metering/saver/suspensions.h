#pragma once

// How long a node keeps the original limits after a disturbance, and what it says of them all.

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "metering/meter/varying_limits.h"
#include "metering/store/rows.h"

namespace parajoule::saver {

class Suspensions {
 public:
  /// The wait after a disturbance doubles with each new one, up to ten minutes.
  explicit Suspensions(double first_wait) : first_wait_(first_wait) {}

  /// A disturbance that lasts is added again and again. Returns true for the first of its cause.
  bool add(const meter::Disturbance& disturbance, double now);

  bool holds(double now) const { return now < until_; }

  /// A warning for each cause.
  std::vector<store::Note> notes() const;

 private:
  static constexpr double never = -std::numeric_limits<double>::infinity();
  struct Tally {
    std::string first_text;
    std::int64_t times = 0;
    double until = never;
  };

  double first_wait_, wait_ = 0, until_ = never;
  std::map<meter::Disturbance::Cause, Tally> tallies_;
};

}  // namespace parajoule::saver
