#pragma once

#include <vector>

#include "base/quantity.h"

namespace parajoule::report {

/// Energy since some moment: straight between moments, nothing before the first.
class EnergyCurve {
 public:
  struct Moment {
    base::Seconds at;
    base::Joules energy;
    bool known = true;  ///< false: nobody measured since the moment before
  };
  /// The moments are in the order of time, and the first has no energy.
  explicit EnergyCurve(std::vector<Moment> moments) : moments_(std::move(moments)) {}
  base::Joules between(base::Seconds begin, base::Seconds end) const;
  /// Whether all of a period was measured.
  bool knows(base::Seconds begin, base::Seconds end) const;

  /// Puts `earlier` before the first moment, and returns by how much its moments were moved.
  base::Seconds prepend(const EnergyCurve& earlier);
  /// Returns a curve of the same length, about which nothing is known.
  EnergyCurve unknown() const;

 private:
  base::Joules until(base::Seconds at) const;
  std::vector<Moment> moments_;
};

}  // namespace parajoule::report
