// Policy B of S. Fan et al., "DAPPLE", PPoPP 2021, arXiv:2007.01045. Stage i of S holds K_i = 2 (S
// - i) - 1 microbatches, as if each transfer were a stage.
#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

Order dapple_b() {
  return {
      "dapple_b", "1f1b with twice the warm-up, which hides slow transfers", [](Size size, Costs) {
        return each_rank(
            size, [&](int rank) { return alternating(size, rank, 2 * (size.ranks - rank) - 1); });
      }};
}

}  // namespace parajoule::schedule
