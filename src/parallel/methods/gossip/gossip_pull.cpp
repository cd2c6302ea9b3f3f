// Gossiping SGD, pull: P. H. Jin, Q. Yuan, F. Iandola, K. Keutzer, "How to scale distributed deep
// learning?", 2016, arXiv:1611.04581. In every tau-th step a rank fetches the weights of any other:
//
//   x_i <- (x_i + x_j) / 2 - lr g_i(x_i)      j uniform among the other ranks
//   in other steps:  x_i <- x_i - lr g_i(x_i)
//
// Both are the weights before the step, so they travel during the pass. Rank j is not changed. In
// rounds all ranks know from the seed who pulls from whom, and x_j is that of the same step. Free
// ranks ask j's service for what it has, and wait for no other rank's pass. Momentum is each rank's
// own.
#include <cstdint>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/gossip/gossip_modes.h"
#include "parallel/methods/gossip/peers.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::gossip_pull {
namespace {

/// All ranks pull in the same step.
class GossipPullInRounds final : public Replicated {
 public:
  GossipPullInRounds(comm::Communicator& group, const Settings& settings)
      : Replicated(group), period_(settings.whole("period")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers);
  }
  void begin_round(Worker& worker, std::int64_t round);

  std::int64_t period_;
  std::int64_t steps_ = 0;
  base::Vector theirs_;
  FiniteMean mean_{group_};
  Transfers transfers_;
};

void GossipPullInRounds::step(Worker& worker) {
  const bool pulls = ++steps_ % period_ == 0 && group_.size() > 1;
  if (pulls) begin_round(worker, steps_ / period_ - 1);
  transfers_.hide_behind_pass(worker);
  transfers_.wait();
  if (pulls && theirs_.finite()) worker.weights().lerp(theirs_, 0.5);
  if (worker.progress().samples > 0) worker.update();
}

void GossipPullInRounds::begin_round(Worker& worker, std::int64_t round) {
  constexpr int tag = 1;
  if (theirs_.empty()) theirs_ = worker.spare();
  const int own = group_.rank(), ranks = group_.size();
  const std::uint64_t seed = worker.progress().seed;
  transfers_.add(group_.start_receive(theirs_, gossip_peer(seed, round, own, ranks), tag));
  for (int other = 0; other < ranks; ++other)
    if (gossip_peer(seed, round, other, ranks) == own)
      transfers_.add(group_.start_send(worker.weights(), other, tag));
}

/// Each rank pulls at its own pace.
class FreeGossipPull final : public Answering::Rule {
 public:
  FreeGossipPull(SharedReplica& replica, const Settings& settings)
      : replica_(replica), period_(settings.whole("period")) {}

  void step(Worker& worker) override;

 private:
  void prepare(Worker& worker) override;
  void answer(comm::Communicator& group) override;

  SharedReplica& replica_;
  std::int64_t period_;
  base::Vector theirs_;
  base::Vector sent_;  ///< of the service
  Transfers transfers_;
};

void FreeGossipPull::step(Worker& worker) {
  const Progress at = worker.progress();
  const bool pulls = (replica_.steps + 1) % period_ == 0 && replica_.group.size() > 1;
  if (pulls) {
    const int peer = at.partner.value_or(gossip_peer(at.seed, replica_.steps / period_,
                                                     replica_.group.rank(), replica_.group.size()));
    transfers_.add(replica_.group.start_send(replica_.nothing(), peer, request_tag));
    transfers_.add(replica_.group.start_receive(theirs_, peer, reply_tag));
  }
  worker.compute_gradients();
  transfers_.wait();
  if (pulls) {
    const comm::Hold hold(*replica_.lock);
    replica_.mix(theirs_, 0.5);
  }
  if (at.samples > 0) replica_.update(worker);
  replica_.take_snapshot(worker);
}

void FreeGossipPull::answer(comm::Communicator& group) {
  for (int from = replica_.next_request(group); from != group.rank();
       from = replica_.next_request(group)) {
    group.receive(replica_.nothing(), from, request_tag);
    {
      const comm::Hold hold(*replica_.lock);
      sent_.copy(*replica_.x);
    }
    group.send(sent_, from, reply_tag);
  }
}

void FreeGossipPull::prepare(Worker& worker) {
  theirs_ = worker.spare();
  sent_ = worker.spare();
}

std::unique_ptr<Method> make(comm::Communicator& group, const Settings& settings) {
  if (gossips_freely(settings)) return answering<FreeGossipPull>(group, settings);
  return construct<GossipPullInRounds>(group, settings);
}

}  // namespace

Entry entry() {
  return {.name = "gossip_pull",
          .summary = "each rank averages its weights with those of a random other rank",
          .paper = "arXiv:1611.04581",
          .options = {gossip_period(), gossip_mode(), speeds()},
          .role = gossip_role,
          .traits = gossip_traits,
          .make = make};
}

}  // namespace parajoule::methods::gossip_pull
