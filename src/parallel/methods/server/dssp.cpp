// Dynamic stale synchronous parallel: X. Zhao, A. An, J. Liu, B. X. Chen, "Dynamic Stale
// Synchronous Parallel Distributed Training for Deep Learning", ICDCS 2019, arXiv:1908.11848. As
// `ssp` with the bound s_L, but the quickest rank gets up to r_max further steps if it then waits
// less: the server forecasts from the last two pushes of each when both will push next.
//
//   on the t_p-th push of rank p (Algorithm 1):
//     r_p > 0:                        r_p <- r_p - 1, p goes on
//     t_p - t_slow <= s_L:            p goes on
//     p is the quickest:              r_p <- r*, p goes on if r* > 0
//     otherwise:                      p waits until t_p - t_slow <= s_L
//   r* = argmin_{r <= r_max} min_{k <= r_max} | slow's push k from now - p's push r from now |
//
// The printed rule asks anew when the r* steps are used up, so the quickest rank can get ahead
// without a limit, though the paper's proof needs one, s_U = s_L + r_max. Therefore:
//   clamped  r* is at most what is left up to s_U, and the step granted at once counts as the first
//            of r*: t_p - t_slow <= s_U + 1 at every push, as with `ssp` and the bound s_U.
//   literal  as printed.
// Of several equally good r the smallest is taken. Without two pushes of both ranks since all ranks
// met last there is no forecast, and nothing is granted.
#include "parallel/methods/server/dssp.h"

#include <algorithm>
#include <cmath>
#include <limits>

namespace parajoule::methods {

std::int64_t Dssp::extra_steps(const Times& quick, const Times& slow, std::int64_t most) {
  const double of_quick = quick.latest - quick.earlier, of_slow = slow.latest - slow.earlier;
  double least = std::numeric_limits<double>::infinity();
  std::int64_t best = 0;
  for (std::int64_t r = 0; r <= most; ++r)
    for (std::int64_t k = 0; k <= most; ++k) {
      const double apart =
          std::abs(slow.latest + double(1 + k) * of_slow - (quick.latest + double(r) * of_quick));
      if (apart >= least) continue;
      least = apart;
      best = r;
    }
  return best;
}

bool Dssp::granted(Worker& worker, int rank) {
  Times& times = times_[rank];
  times = {.latest = worker.now().count(), .earlier = times.latest};
  std::int64_t& extra = extra_[rank];
  if (pushes().at(rank) == 1) extra = 0;  // nothing is left from before all ranks met
  if (extra > 0) {
    --extra;
    return true;
  }
  if (ahead(rank) <= options_.lower || !quickest(rank)) return false;
  extra = controller(rank);
  if (extra == 0) return false;
  if (options_.mode == Mode::clamped) --extra;
  return true;
}

bool Dssp::quickest(int rank) const {
  return std::ranges::all_of(pushes(),
                             [&](const auto& other) { return other.second <= pushes().at(rank); });
}

std::int64_t Dssp::controller(int rank) const {
  const auto [slow, pushed] = slowest();
  if (pushed < 2) return 0;
  const std::int64_t upper = options_.lower + options_.range;
  const std::int64_t most = options_.mode == Mode::literal
                                ? options_.range
                                : std::max<std::int64_t>(0, upper + 1 - ahead(rank));
  return extra_steps(times_.at(rank), times_.at(slow), most);
}

}  // namespace parajoule::methods
