#pragma once

// The numbers of the live line: what the last moments were like, and what is left.

#include <cstdint>
#include <deque>
#include <optional>

#include "base/quantity.h"
#include "training/train/agreement.h"

namespace parajoule::train {

/// Sums of the steps of about the last five seconds.
class Pace {
 public:
  void add(const Standing& step);

  bool has_samples() const { return sum_.samples > 0; }  ///< The losses of a GPU come late.
  double loss() const;                                   ///< mean over the samples
  double top1_error() const;                             ///< percent
  double samples_per_second() const;                     ///< 0 before there are two steps
  /// Time for `samples` more at this pace.
  std::optional<base::Seconds> time_for(double samples) const;

 private:
  std::deque<Standing> steps_;
  Standing sum_;
};

}  // namespace parajoule::train
