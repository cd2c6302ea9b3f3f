#include "parallel/schedule/cuts.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace parajoule::schedule {

std::vector<std::size_t> balanced_cuts(std::span<const double> costs,
                                       std::span<const int> replicas) {
  const std::size_t stages = replicas.size(), blocks = costs.size();
  struct Best {
    double slowest = std::numeric_limits<double>::infinity();
    double squares = 0;     ///< They break ties in favour of even stages.
    std::size_t begin = 0;  ///< of the last stage
  };
  std::vector best(stages + 1, std::vector<Best>(blocks + 1));  // [s][b]: b blocks in s stages
  best[0][0].slowest = 0;
  for (std::size_t stage = 0; stage < stages; ++stage)
    for (std::size_t end = stage + 1; end + stages <= blocks + stage + 1; ++end) {
      Best& found = best[stage + 1][end];
      double time = 0;
      for (std::size_t begin = end; begin-- > stage && time <= found.slowest;) {
        time += costs[begin] / replicas[stage];
        const Best& before = best[stage][begin];
        const Best tried{std::max(before.slowest, time), before.squares + time * time, begin};
        if (std::pair(tried.slowest, tried.squares) < std::pair(found.slowest, found.squares))
          found = tried;
      }
    }
  std::vector<std::size_t> cuts(stages + 1, blocks);
  for (std::size_t stage = stages; stage > 0; --stage)
    cuts[stage - 1] = best[stage][cuts[stage]].begin;
  return cuts;
}

}  // namespace parajoule::schedule
