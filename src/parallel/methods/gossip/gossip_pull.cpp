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
#include "parallel/methods/gossip/gossip_pull.h"

#include "parallel/methods/gossip/gossip_peer.h"

namespace parajoule::methods {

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

void FreeGossipPull::step(Worker& worker) {
  enter(worker);
  const Progress at = worker.progress();
  const bool pulls = (steps_ + 1) % period_ == 0 && group_.size() > 1;
  if (pulls) {
    const int peer =
        at.partner.value_or(gossip_peer(at.seed, steps_ / period_, group_.rank(), group_.size()));
    transfers_.add(group_.start_send(nothing(), peer, request));
    transfers_.add(group_.start_receive(theirs_, peer, reply));
  }
  worker.compute_gradients();
  transfers_.wait();
  if (pulls) {
    const comm::Hold hold(*lock_);
    mix(theirs_, 0.5);
  }
  if (at.samples > 0) update(worker);
  take_snapshot(worker);
}

void FreeGossipPull::answer(comm::Communicator& group) {
  for (int from = next_request(group); from != group.rank(); from = next_request(group)) {
    group.receive(nothing(), from, request);
    {
      const comm::Hold hold(*lock_);
      sent_.copy(*x_);
    }
    group.send(sent_, from, reply);
  }
}

void FreeGossipPull::prepare(Worker& worker) {
  theirs_ = worker.spare();
  sent_ = worker.spare();
}

}  // namespace parajoule::methods
