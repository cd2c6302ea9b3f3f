#pragma once

// How stale the gradients of a run's ranks were.

#include <optional>
#include <string>
#include <vector>

namespace parajoule::report {

/// In changes of the weights by other ranks, between a gradient's snapshot and its update.
struct RankStaleness {
  int rank = 0;
  std::optional<double> mean = {};  ///< none if all its gradients were dropped
  std::optional<double> most = {};
  std::optional<double> lead = {};     ///< with a server: steps ahead of the slowest rank, at most
  std::optional<double> dropped = {};  ///< its gradients that a server did not use
};

struct RunStaleness {
  std::string run;                   ///< "resnet50 (abcdefgh)"
  std::vector<RankStaleness> ranks;  ///< in their order; at least one
};

}  // namespace parajoule::report
