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
  /// This rank has taken a step; what all ranks say of it is heard later.
  void took(base::Seconds now) { unheard_.push_back(now); }
  /// The standing of the first step that was taken and not heard of yet. Several may be heard at
  /// once: they count from when they were taken.
  void add(const Standing& step);

  double loss() const;                ///< mean over the samples
  double top1_error() const;          ///< percent
  double samples_per_second() const;  ///< 0 before there are two steps
  /// Time for `samples` more at this pace.
  std::optional<base::Seconds> time_for(double samples) const;

 private:
  struct Step {
    base::Seconds at;
    Standing standing;
  };
  std::deque<base::Seconds> unheard_;
  std::deque<Step> steps_;
  Standing sum_;
};

}  // namespace parajoule::train
