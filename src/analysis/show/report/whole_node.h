#pragma once

// What a node takes beside its metered parts, learned from runs whose nodes had a meter of their
// own.

#include <optional>
#include <vector>

#include "analysis/show/report/terms.h"
#include "analysis/statistics/regression.h"

namespace parajoule::report {

/// Watts of a node beside its parts = constant + slope * watts of its parts.
struct Unmetered {
  std::optional<statistics::Fit> line =
      {};        ///< none if the slope may be chance; then the mean alone
  Sample mean;   ///< kW a node
  double least;  ///< kW of parts a node, between which runs were seen
  double most;

  struct Rest {
    double kwh;
    std::optional<double> half_width;  ///< of one more run, 95 %
    bool within;                       ///< the run's power lies among those seen
  };
  /// Of a run without such a meter, which has an energy, a wall time and nodes.
  Rest of(const Point& point) const;
};

/// From the points that have `whole_kwh`; none without any.
std::optional<Unmetered> unmetered_of(const std::vector<Point>& points);

}  // namespace parajoule::report
