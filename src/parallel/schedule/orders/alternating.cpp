// The pattern that all orders but the list schedule share.
#include <algorithm>

#include "parallel/layout/shard.h"
#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

namespace {

/// A round with fewer microbatches than ranks would leave ranks idle.
int rounds_of(Size size) { return std::max(1, size.microbatches / size.ranks); }

}  // namespace

int round_of(Size size) { return (size.microbatches - 1) / rounds_of(size) + 1; }

Row alternating(Size size, int rank, int warm_up) {
  Row forward, backward, row;
  for (int round = 0; round < rounds_of(size); ++round) {
    const base::Range part =
        layout::even_part(std::size_t(size.microbatches), rounds_of(size), round);
    for (int chunk = 0; chunk < size.chunks; ++chunk)
      for (int microbatch = int(part.begin); microbatch < int(part.end); ++microbatch) {
        forward.push_back({rank + chunk * size.ranks, Pass::forward, microbatch});
        backward.push_back(
            {rank + (size.chunks - 1 - chunk) * size.ranks, Pass::backward, microbatch});
      }
  }
  std::size_t started = 0;
  for (std::size_t ended = 0; ended < backward.size(); ++ended) {
    while (started < std::min(ended + std::size_t(warm_up), forward.size()))
      row.push_back(forward[started++]);
    row.push_back(backward[ended]);
  }
  return row;
}

}  // namespace parajoule::schedule
