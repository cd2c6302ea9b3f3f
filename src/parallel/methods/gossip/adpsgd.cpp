// Asynchronous decentralized parallel SGD: X. Lian, W. Zhang, C. Zhang, J. Liu, "Asynchronous
// Decentralized Parallel Stochastic Gradient Descent", ICML 2018, arXiv:1710.06952. Each rank, at
// its own pace:
//
//   g <- g_i(snapshot of x_i)
//   with a random neighbour j, atomically:  x_i, x_j <- (x_i + x_j) / 2
//   x_i <- x_i - lr g
//
// Ranks that waited for each other in a circle would never go on. So, as in the paper, the graph is
// bipartite: odd ranks are active and choose an even one in each step; even ranks are passive, and
// their services answer. The average is under way during the active rank's pass, and waits for no
// other rank's. Momentum is each rank's own.
#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/gossip/pair_average.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"

namespace parajoule::methods::adpsgd {
namespace {

class Adpsgd final : public Answering::Rule {
 public:
  Adpsgd(SharedReplica& replica, const Settings& settings)
      : replica_(replica),
        pair_(replica,
              partners_of(settings.word("topology"), replica.group.rank(), replica.group.size())) {}

  void step(Worker& worker) override {
    pair_.begin(worker.progress());
    worker.compute_gradients();
    pair_.end();
    if (worker.progress().samples > 0) replica_.update(worker);
    replica_.take_snapshot(worker);
  }

 private:
  void prepare(Worker& worker) override { pair_.prepare(worker); }
  void answer(comm::Communicator& group) override { pair_.answer(group); }

  SharedReplica& replica_;
  PairAverage pair_;
};

Role role(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  partners_of(settings.word("topology"), rank, ranks);
  return role_by_speed(rank, ranks, listed_speeds(settings));
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::own,
          .lead = unlimited_lead,
          .services = true,
          .fences = true,
          .elastic = true,
          .needs = needs_of_speeds(settings),
          .spares = 2};
}

}  // namespace

Entry entry() {
  return {
      .name = "adpsgd",
      .summary = "ranks average in random pairs of neighbours; no rank waits for another's step",
      .paper = "arXiv:1710.06952",
      .options = {word("topology", "ring",
                       "which ranks are neighbours: ring, exponential, shuffled_ring, complete, or "
                       "a file with the mixing matrix (W)"),
                  speeds()},
      .role = role,
      .traits = traits,
      .make = answering<Adpsgd>};
}

}  // namespace parajoule::methods::adpsgd
