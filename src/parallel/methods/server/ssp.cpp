// Stale synchronous parallel: Q. Ho et al., "More Effective Distributed ML via a Stale Synchronous
// Parallel Parameter Server", NIPS 2013; as X. Zhao, A. An, J. Liu, B. X. Chen describe it in
// ICDCS 2019, arXiv:1908.11848. As `asp`, but nobody gets further ahead than s steps.
//
//   worker p   g <- g_p(w_p)    push g    wait for w_p <- w
//   server     t_p <- t_p + 1    w <- w - lr (n_p / n) g
//              send w to p as soon as  t_p - min_i t_i <= s
//
// t_i are the pushes of rank i since all ranks met last; one that has taken its last step before
// they meet again holds nobody up. Of several servers each keeps to the rule on its own, so it
// holds for all weights.
#include "parallel/methods/server/ssp.h"

#include <algorithm>

namespace parajoule::methods {

void Ssp::pushed(Worker& worker, const Push& push) {
  take(push.from, worker.gradients());
  if (push.share > 0) update(worker, worker.gradients(), push.learning_rate * push.share);
  if (granted(worker, push.from))
    answer(push.from, worker.weights());
  else
    waiting_.push_back(push.from);
  let_go(worker);
}

void Ssp::let_go(Worker& worker) {
  std::erase_if(waiting_, [&](int rank) {
    if (ahead(rank) > bound_) return false;
    answer(rank, worker.weights());
    return true;
  });
}

std::pair<int, std::int64_t> Ssp::slowest() const {
  return *std::ranges::min_element(pushes(), {}, [](const auto& of) { return of.second; });
}

}  // namespace parajoule::methods
