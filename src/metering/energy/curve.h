#pragma once

// Energy between any two moments, by the same interpolation as the totals of a run.

#include <vector>

#include "metering/energy/pieces.h"

namespace parajoule::energy {

/// Returns the power of a source over time; nothing with fewer than two values.
std::vector<Piece> pieces_of(const Series& series, std::optional<base::Seconds> window);

/// The energy of one source over time.
class SourceCurve {
 public:
  /// `description` is that of the source's account, which may have found its averaging window.
  /// `known` has the joules since the first value, at moments between the rows of a condensed
  /// series.
  SourceCurve(const Series& series, const Description& description, std::vector<Point> known = {});

  Label label() const { return label_; }
  /// Gaps that are not bridged have no energy.
  base::Joules between(Span span) const;

 private:
  void pass_through(std::vector<Point> known, double joules_at_first);
  void add_up();
  double joules_until(base::Seconds moment) const;

  Label label_;
  std::vector<Piece> pieces_;
  std::vector<double> joules_before_;  ///< one for each piece
};

/// The joules of a source since its first value, in the last minutes of a run that goes on.
class RecentCurve {
 public:
  /// `so_far` is condensed, and `later` follows it. Moments before `oldest` are forgotten.
  void update(const Series& so_far, std::span<const Row> later, base::Seconds oldest);

  /// A moment that is forgotten is interpolated from `earlier`. Close moments are found fastest.
  double joules_at(base::Seconds moment, Point earlier) const;

 private:
  std::vector<Point> points_;
  mutable std::size_t place_ = 0;
};

}  // namespace parajoule::energy
