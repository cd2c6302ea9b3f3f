// Y. Huang et al., "GPipe: Efficient Training of Giant Neural Networks using Pipeline Parallelism",
// NeurIPS 2019, arXiv:1811.06965. The backward passes begin with microbatch 0, as in PyTorch.
#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

Order gpipe() {
  return {"gpipe", "all forward passes, then all backward passes", [](Size size, Costs) {
            return each_rank(size,
                             [&](int rank) { return alternating(size, rank, size.microbatches); });
          }};
}

}  // namespace parajoule::schedule
