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
#include <cstdint>
#include <limits>
#include <map>

#include "parallel/methods/options.h"
#include "parallel/methods/server/staleness_bound.h"

namespace parajoule::methods::dssp {

std::int64_t extra_steps(const Times& quick, const Times& slow, std::int64_t most) {
  const double of_quick = quick.latest - quick.earlier, of_slow = slow.latest - slow.earlier;
  const double rounding = 1e-7 * of_quick;  // or ties would depend on the unit of time
  double least = std::numeric_limits<double>::infinity();
  std::int64_t best = 0;
  for (std::int64_t r = 0; r <= most; ++r)
    for (std::int64_t k = 0; k <= most; ++k) {
      const double apart =
          std::abs(slow.latest + double(1 + k) * of_slow - (quick.latest + double(r) * of_quick));
      if (apart >= least - rounding) continue;
      least = apart;
      best = r;
    }
  return best;
}

namespace {

class Dssp final : public ParameterServer {
 public:
  Dssp(comm::Communicator& world, const Settings& settings)
      : ParameterServer(world),
        lower_(settings.whole("lower")),
        range_(settings.whole("range")),
        clamped_(settings.word("mode") == "clamped"),
        bound_(*this, lower_) {}

 private:
  void pushed(Worker& worker, const Push& push) override;
  void left(Worker& worker) override { bound_.release(worker); }
  /// Whether a rank that has just pushed need not wait, however far ahead it is.
  bool granted(Worker& worker, int rank);
  bool quickest(int rank) const;
  std::int64_t controller(int rank) const;

  std::int64_t lower_;  ///< s_L
  std::int64_t range_;  ///< r_max = s_U - s_L
  bool clamped_;
  StalenessBound bound_;
  std::map<int, Times> times_;
  std::map<int, std::int64_t> extra_;  ///< r_p
};

void Dssp::pushed(Worker& worker, const Push& push) {
  take(push.from, worker.gradients());
  if (push.share > 0) update(worker, worker.gradients(), push.learning_rate * push.share);
  if (granted(worker, push.from))
    answer(push.from, worker.weights());
  else
    bound_.hold(push.from);
  bound_.release(worker);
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
  if (bound_.ahead(rank) <= lower_ || !quickest(rank)) return false;
  extra = controller(rank);
  if (extra == 0) return false;
  if (clamped_) --extra;
  return true;
}

bool Dssp::quickest(int rank) const {
  return std::ranges::all_of(pushes(),
                             [&](const auto& other) { return other.second <= pushes().at(rank); });
}

std::int64_t Dssp::controller(int rank) const {
  const auto [slow, pushed] = bound_.slowest();
  if (pushed < 2) return 0;
  const std::int64_t upper = lower_ + range_;
  const std::int64_t most =
      clamped_ ? std::max<std::int64_t>(0, upper + 1 - bound_.ahead(rank)) : range_;
  return extra_steps(times_.at(rank), times_.at(slow), most);
}

Role role(int rank, int ranks, const comm::Nodes&, const Settings&) {
  return ParameterServer::role(rank, ranks, 1);
}

Traits traits(const Settings& settings) {
  const std::int64_t lower = settings.whole("lower");
  const bool clamped = settings.word("mode") == "clamped";
  return {.pace = Pace::loose,
          .drift = clamped ? drift_within(lower + settings.whole("range")) : usual_drift,
          .lead = lower,
          .serving = Serving::updates,
          .parameter_servers = 1};
}

}  // namespace

Entry entry() {
  return {
      .name = "dssp",
      .summary = "like ssp, but adapts the staleness limit to reduce waiting",
      .paper = "arXiv:1908.11848",
      .options = {whole("lower", "3",
                        "steps that any rank may be ahead of the slowest without waiting (s_L)", 0),
                  whole("range", "12",
                        "steps that the fastest rank may be ahead in addition to `lower` (r_max)",
                        0, 1000),
                  word("mode", "clamped",
                       "clamped: the fastest rank waits if more than `lower` + `range` steps "
                       "ahead; literal: no limit, as in the paper's pseudocode",
                       {"clamped", "literal"})},
      .role = role,
      .traits = traits,
      .make = construct<Dssp>};
}

}  // namespace parajoule::methods::dssp
