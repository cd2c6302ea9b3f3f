#pragma once

// Which findings hold for a series of runs.

#include <span>
#include <vector>

#include "analysis/show/report/digest.h"

namespace parajoule::report {

struct Advice {
  run::Finding finding;  ///< Its saving is the mean over the runs, and its words are one run's.
  int runs = 1;          ///< that have it with the same ranks
};

/// Returns the findings of a single run as they are. Of several runs, a cause counts if all have
/// it. It also counts if most do, unless there are enough repeats for a t-test and its mean share
/// is not significantly above `run::least_share`. The level is 5 % for all causes (Holm) and all
/// `series` of a page together. The largest saving comes first.
std::vector<Advice> advice_for(std::span<const RunDigest* const> runs, int series = 1);

}  // namespace parajoule::report
