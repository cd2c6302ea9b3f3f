#pragma once

// A source as the checks of cross_check.h see it.

#include <algorithm>
#include <vector>

#include "metering/energy/account.h"
#include "metering/energy/pieces.h"
#include "metering/energy/points.h"

namespace parajoule::energy {

/// A source's readings with their account.
struct CheckedSource {
  const Series& series;
  SourceAccount& account;

  const Description& description() const { return series.description; }
  base::Seconds update() const { return description().update_period.value_or(base::Seconds(0)); }
  /// Returns the usual time between readings. The source must have an energy.
  base::Seconds distance() const {
    return series.condensed ? series.condensed->usual_distance
                            : usual_distance(points_of(series, base::Seconds(0)));
  }
  /// Returns the shortest time in which a working sensor is sure to show something new.
  base::Seconds shortest_stall() const { return std::max(base::Seconds(1), 10 * update()); }
};

/// A stretch of readings with one value.
struct Standstill {
  Span span;
  double next_step = 0;  ///< 0 if no other value follows
};

/// Returns the standstills that lie in `span` for at least `shortest`, cut to it.
std::vector<Standstill> standstills(const Series& series, Span span, base::Seconds shortest);

}  // namespace parajoule::energy
