// D. Narayanan et al., "Efficient Large-Scale Language Model Training on GPU Clusters Using
// Megatron-LM", SC 2021, arXiv:2104.04473. With V chunks, the bubble is 1 / V of that of 1F1B.
#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

Order interleaved() {
  const auto rows = [](Size size, Costs) {
    return each_rank(size, [&](int rank) {
      return alternating(size, rank,
                         (size.chunks - 1) * round_of(size) + 2 * (size.ranks - rank) - 1);
    });
  };
  return {"interleaved", "several stages on each rank: a smaller bubble, more transfers", rows, 2};
}

}  // namespace parajoule::schedule
