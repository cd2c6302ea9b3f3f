#pragma once

// How stale the gradients of a run's ranks were.

#include <optional>
#include <string>
#include <vector>

namespace parajoule::report {

/// In changes of the weights by other ranks, between a gradient's snapshot and its update.
struct RankStaleness {
  int rank = 0;
  double mean = 0;
  double most = 0;
  std::optional<double> lead = {};  ///< with a server: steps ahead of the slowest rank, at most
};

struct RunStaleness {
  std::string run;                   ///< "resnet50 (abcdefgh)"
  std::vector<RankStaleness> ranks;  ///< in their order; at least one
};

}  // namespace parajoule::report
