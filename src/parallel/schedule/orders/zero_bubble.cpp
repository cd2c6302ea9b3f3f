// ZB-H1 of P. Qi et al., "Zero Bubble Pipeline Parallelism", ICLR 2024, arXiv:2401.10241. No other
// stage waits for the gradient of the weights, so rank r puts it off by r backward passes.
#include <deque>

#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

namespace {

Row zero_bubble_row(Size size, int rank) {
  Row row;
  std::deque<Action> postponed;
  const int warm_up = (size.chunks - 1) * round_of(size) + size.ranks - rank;
  for (const auto [stage, pass, microbatch] : alternating(size, rank, warm_up)) {
    row.push_back({stage, pass == Pass::forward ? pass : Pass::input, microbatch});
    if (pass == Pass::backward) postponed.push_back({stage, Pass::weights, microbatch});
    if (std::ssize(postponed) <= rank) continue;
    row.push_back(postponed.front());
    postponed.pop_front();
  }
  row.insert(row.end(), postponed.begin(), postponed.end());
  return row;
}

}  // namespace

Order zero_bubble() {
  const auto rows = [](Size size, Costs) {
    return each_rank(size, [&](int rank) { return zero_bubble_row(size, rank); });
  };
  return {"zero_bubble", "fills the bubble with the gradients of the weights", rows, 1};
}

}  // namespace parajoule::schedule
