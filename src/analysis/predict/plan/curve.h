#pragma once

// A smooth curve through measured points that has no wiggles between them.

#include <map>

namespace parajoule::plan {

/// The piecewise cubic Hermite interpolant of F. N. Fritsch and J. Butland, "A Method for
/// Constructing Local Monotone Piecewise Cubic Interpolants", SIAM J. Sci. Stat. Comput. 5 (1984):
/// monotone wherever the points are, and through each of them exactly.
class Curve {
 public:
  /// At least one point.
  explicit Curve(std::map<double, double> points);

  bool reaches(double x) const {
    return x >= points_.begin()->first && x <= points_.rbegin()->first;
  }

  /// `x` must be within reach.
  double at(double x) const;

  /// Doublings from the point below `x` to the one above it; 0 at a point.
  double gap(double x) const;

 private:
  std::map<double, double> points_;
  std::map<double, double> slopes_;  ///< at the points
};

}  // namespace parajoule::plan
