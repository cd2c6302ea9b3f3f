#pragma once

// Power over time as readings show it, and how much of it falls into spans: for energies of one
// span and of many.

#include <span>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/account.h"
#include "metering/energy/points.h"

namespace parajoule::energy {

/// The time between two readings, or a short while before the first or after the last one.
struct Piece {
  Span span;
  double from, to;       ///< watts at both ends; the power lies on the line between them
  double jump = 0;       ///< watts between two readings of power; 0 of a counter
  bool bridged = false;  ///< longer than readings usually lie apart
  bool goes_on = false;  ///< the next piece lies between the same two readings

  double joules(Span part) const;  ///< `part` lies within
  double joules() const { return joules(span); }
};

/// The energy between two readings of a counter, spread evenly over the time between them. Where
/// the power before is lower than that and the power after higher, or the other way round, it is
/// taken to have changed from one to the other in between, at the moment that gives this energy;
/// not of a counter that is renewed so seldom that neighbours say little of each other.
std::vector<Piece> pieces_of_counter(const std::vector<Point>& points, base::Seconds renewal);
bool finds_changes(const std::vector<Point>& points, base::Seconds renewal);

/// The line through readings of power. Readings further apart than ten usual distances, and than
/// 5 s, are not bridged. Beyond the first and the last reading the power is as there, for `held`
/// and two usual distances.
std::vector<Piece> pieces_of_power(const std::vector<Point>& points, base::Seconds held);

/// What of a piece lies in some spans.
struct Part {
  base::Seconds time{0};
  double joules = 0;
};

/// One for each piece. `spans` follow each other and do not overlap.
std::vector<Part> parts_in(const std::vector<Piece>& pieces, std::span<const Span> spans);

/// Returns how far apart two powers may be, if the line between them is to count.
base::Seconds longest_bridge(base::Seconds usual_distance);

/// The middle one of the distances between readings, of which there are two at least.
base::Seconds usual_distance(const std::vector<Point>& points);

}  // namespace parajoule::energy
