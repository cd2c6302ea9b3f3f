#pragma once

// The stragglers of a simulation: the table [slow].

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "parallel/virtual_time/options.h"

namespace parajoule::experiment {
class Collected;
}

namespace parajoule::simulate {

struct Slow {
  std::vector<int> ranks = {};  ///< in ascending order
  double factor = 1;            ///< It multiplies the time of a pass that begins within `window`.
  virtual_time::Window window = {};
  /// Each step of each rank is slow with this probability.
  struct Random {
    double probability = 0;
    double factor = 1;
    std::uint64_t seed = 0;
  };
  std::optional<Random> random = {};
  virtual_time::SlowLink link = {};
  std::vector<std::string> warnings = {};  ///< about tables that lack a key

  bool any() const { return !ranks.empty() || random || !link.nodes.empty(); }
  bool changes_with_time() const { return !window.is_whole_run() || !link.window.is_whole_run(); }
  double stall_probability() const {
    return random && random->factor != 1 ? random->probability : 0;
  }
  /// The factor of a pass that begins `now`. It is the same in every run.
  double of(int rank, std::int64_t step, base::Seconds now) const;
};

/// Throws Error{usage} for a rank or node that does not exist, and for an empty window.
Slow slow_of(const experiment::Collected& collected, int ranks, int ranks_per_node);

}  // namespace parajoule::simulate
