// Gossiping SGD, push: P. H. Jin, Q. Yuan, F. Iandola, K. Keutzer, "How to scale distributed deep
// learning?", 2016, arXiv:1611.04581; weighted as GoSGD in M. Blot, D. Picard, M. Cord, N. Thome,
// "Gossip training for deep learning", 2016, arXiv:1611.09726. In every tau-th step rank i sends
// its weights to any other rank j:
//
//   plain      x_j <- the mean of x_j and all that it has received since its last step
//   weighted   a_i <- a_i / 2;   x_j <- (a_j x_j + a_i x_i) / (a_j + a_i);   a_j <- a_j + a_i
//   then       x_j <- x_j - lr g_j(x_j before mixing)
//
// All a begin at 1. Weighted, mixing conserves sum a x, and what is evaluated is sum a x / sum a.
// The weights travel during the pass. In rounds all ranks know from the seed who pushes to whom,
// and so every a. Free ranks push to j's service, and wait for no other rank's pass. Of a fenced
// rank a is taken, but not x. Momentum is each rank's own.
#include "parallel/methods/gossip/gossip_push.h"

#include <span>

#include "parallel/methods/gossip/gossip_peer.h"

namespace parajoule::methods {
namespace {

base::Vector vector_of(double& number) { return base::Vector(std::span(&number, 1)); }

}  // namespace

void GossipPushInRounds::step(Worker& worker) {
  const bool pushes = ++steps_ % options_.period == 0 && group_.size() > 1;
  const Round round = pushes ? begin_round(worker, steps_ / options_.period - 1) : Round();
  transfers_.hide_behind_pass(worker);
  transfers_.wait();
  double mass = round.kept;
  for (std::size_t i = 0; i < round.arrivals.size(); ++i) {
    if (!theirs_[i].finite()) continue;
    mass += round.arrivals[i].mass;
    worker.weights().lerp(theirs_[i], round.arrivals[i].mass / mass);
  }
  if (worker.progress().samples > 0) worker.update();
}

GossipPushInRounds::Round GossipPushInRounds::begin_round(Worker& worker, std::int64_t round) {
  constexpr int tag = 1;
  const int own = group_.rank(), ranks = group_.size();
  const std::uint64_t seed = worker.progress().seed;
  if (options_.weighted)
    for (double& mass : masses_) mass /= 2;
  const std::vector<double> sent = masses_;
  Round begun{.kept = sent[std::size_t(own)]};
  for (int from = 0; from < ranks; ++from) {
    const int to = gossip_peer(seed, round, from, ranks);
    if (options_.weighted) masses_[std::size_t(to)] += sent[std::size_t(from)];
    if (from == own) transfers_.add(group_.start_send(worker.weights(), to, tag));
    if (to != own) continue;
    if (theirs_.size() == begun.arrivals.size()) theirs_.push_back(worker.spare());
    transfers_.add(group_.start_receive(theirs_[begun.arrivals.size()], from, tag));
    begun.arrivals.push_back({from, sent[std::size_t(from)]});
  }
  return begun;
}

void GossipPushInRounds::save(base::Archive& archive) {
  archive.put("steps", steps_);
  archive.put("ranks", std::int64_t(group_.size()));
  archive.put("masses", base::Vector(std::span(masses_)));
}

void GossipPushInRounds::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  if (archive.whole("ranks") == group_.size())
    archive.get("masses", base::Vector(std::span(masses_)));
}

void FreeGossipPush::step(Worker& worker) {
  enter(worker);
  const Progress at = worker.progress();
  if ((steps_ + 1) % options_.period == 0 && group_.size() > 1)
    push(at.partner.value_or(
        gossip_peer(at.seed, steps_ / options_.period, group_.rank(), group_.size())));
  worker.compute_gradients();
  transfers_.wait();
  if (at.samples > 0) update(worker);
  take_snapshot(worker);
}

/// The reply says that the peer has taken them: when all ranks have left, no mass is under way.
void FreeGossipPush::push(int peer) {
  {
    const comm::Hold hold(*lock_);
    sent_.copy(*x_);
    if (options_.weighted) sent_mass_ = mass_ /= 2;
  }
  transfers_.add(group_.start_send(sent_, peer, request));
  if (options_.weighted) transfers_.add(group_.start_send(vector_of(sent_mass_), peer, mass_tag));
  transfers_.add(group_.start_receive(nothing(), peer, reply));
}

void FreeGossipPush::answer(comm::Communicator& group) {
  for (int from = next_request(group); from != group.rank(); from = next_request(group)) {
    group.receive(theirs_, from, request);
    double mass = 0;
    if (options_.weighted) group.receive(vector_of(mass), from, mass_tag);
    {
      const comm::Hold hold(*lock_);
      mass_ += mass;
      // Both masses underflow if a third rank takes no step for thousands of theirs.
      const double by_mass = mass_ > 0 ? mass / mass_ : 0.5;
      mix(theirs_, options_.weighted ? by_mass : 1 / double(changes_ + 2));
    }
    group.send(nothing(), from, reply);
  }
}

void FreeGossipPush::prepare(Worker& worker) {
  sent_ = worker.spare();
  theirs_ = worker.spare();
}

void FreeGossipPush::save(base::Archive& archive) {
  Answering::save(archive);
  const comm::Hold hold(*lock_);
  archive.put("mass", mass_);
}

void FreeGossipPush::load(const base::Archive& archive) {
  Answering::load(archive);
  mass_ = archive.number("mass");
}

}  // namespace parajoule::methods
