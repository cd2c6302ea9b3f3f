#pragma once

// How sure it is which part of an energy belongs to a region that is entered and left between two
// readings.

#include <vector>

#include "metering/energy/pieces.h"

namespace parajoule::energy {

/// Between two readings only the energy E of their time L is known. A region that was in for the
/// time t gets about E t / L of it. How far that may be from the truth:
///   where the stretches before and after lie within the region and beside it, or the other way
///   round, the moment at which the power changed is found, and what remains is random
///                                                   (A t (L - t) / L)^2 / 3, as a variance
///   else the same phases of a program meet at all such places, so that errors do not average out,
///   and their bounds are added up: the region, or what lies beside it, drew all there was, or four
///   times the highest power that was read; if other stretches lie wholly within or wholly beside,
///   the power there is known, and the bound is     1.13 A (t, L - t, or t (L - t) / L if both are)
/// A number that is up to u old when it is read adds A u / 3 where the power changes. A is the
/// range of the power seen. What lies before the first and behind the last entry is no part of
/// this.
class Division {
 public:
  struct Readings {
    const std::vector<Piece>& pieces;
    const std::vector<Part>& parts;
    Span hull;              ///< from the first begin to the last end
    base::Seconds update;   ///< a number may be so old when it is read
    base::Seconds renewal;  ///< it is of other moments than the last one only after so long
    bool changes_found;     ///< of the power between two readings, as in `pieces_of_counter`
    double step;            ///< of a counter, joules
  };
  explicit Division(const Readings& readings);

  /// Half the width of a 95 % interval, with the errors of single readings of a counter: each is
  /// off by less than a step, and behind by less than a renewal. Those between neighbours that the
  /// region fills alike cancel.
  base::Joules error() const;

 private:
  struct Stretch {
    double length = 0;  ///< seconds
    double within = 0;  ///< of them, in the region
    double beside = 0;  ///< and between its entries
    double joules = 0;
    double watts() const { return joules / length; }
    double share() const { return within / (within + beside); }
    double mixed() const { return within * beside / (within + beside); }
    bool full() const;
    bool empty() const;
  };
  bool borders(std::size_t stretch) const;
  double extreme(const Stretch& stretch) const;
  double by_others(const Stretch& stretch) const;
  double variance_between(const Stretch& before, const Stretch& after) const;

  std::vector<Stretch> stretches_;
  double update_;
  double renewal_;
  double step_;
  bool changes_found_;
  Extent powers_;
  bool shows_within_ = false;
  bool shows_beside_ = false;
};

}  // namespace parajoule::energy
