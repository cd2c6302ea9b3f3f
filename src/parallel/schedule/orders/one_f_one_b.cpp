// 1F1B, policy A of S. Fan et al., "DAPPLE: A Pipelined Data Parallel Approach for Training Large
// Models", PPoPP 2021, arXiv:2007.01045. Stage i of S holds K_i = S - i microbatches.
#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

Order one_f_one_b() {
  return {"1f1b", "one forward and one backward pass in turn; needs the least memory",
          [](Size size, Costs) {
            return each_rank(size,
                             [&](int rank) { return alternating(size, rank, size.ranks - rank); });
          }};
}

/// L is the way to the pivot stage and back, and the pivot's other microbatches (algorithm 1).
double dapple_estimate(Costs costs, int microbatches) {
  const auto steady = [&](std::size_t stage) { return (microbatches - 1) * costs[stage].both(); };
  std::size_t pivot = costs.size() - 1;
  double between = 0;
  for (std::size_t stage = pivot; stage-- > 0;) {
    if (steady(stage) > steady(pivot) + between) {
      pivot = stage;
      between = 0;
    } else {
      between += costs[stage].both();
    }
  }
  return between + costs[pivot].both() + steady(pivot);
}

}  // namespace parajoule::schedule
