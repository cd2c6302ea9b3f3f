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
#include <cstdint>
#include <span>
#include <vector>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/gossip/gossip_modes.h"
#include "parallel/methods/gossip/peers.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::gossip_push {
namespace {

/// All ranks push in the same step.
class GossipPushInRounds final : public Replicated {
 public:
  GossipPushInRounds(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        period_(settings.whole("period")),
        weighted_(settings.flag("weighted")),
        masses_(std::size_t(group.size()), 1.0) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  /// A rank that pushes to this one, and how much its weights count.
  struct Arrival {
    int from;
    double mass;
  };
  struct Round {
    double kept = 1;  ///< how much this rank's own weights count
    std::vector<Arrival> arrivals = {};
  };
  Round begin_round(Worker& worker, std::int64_t round);
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers, masses_[std::size_t(group_.rank())]);
  }

  std::int64_t period_;  ///< tau
  bool weighted_;
  std::int64_t steps_ = 0;
  std::vector<double> masses_;        ///< a of all ranks
  std::vector<base::Vector> theirs_;  ///< as many as ever arrived in one round
  FiniteMean mean_{group_};
  Transfers transfers_;
};

void GossipPushInRounds::step(Worker& worker) {
  const bool pushes = ++steps_ % period_ == 0 && group_.size() > 1;
  const Round round = pushes ? begin_round(worker, steps_ / period_ - 1) : Round();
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
  if (weighted_)
    for (double& mass : masses_) mass /= 2;
  const std::vector<double> sent = masses_;
  Round begun{.kept = sent[std::size_t(own)]};
  for (int from = 0; from < ranks; ++from) {
    const int to = gossip_peer(seed, round, from, ranks);
    if (weighted_) masses_[std::size_t(to)] += sent[std::size_t(from)];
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

/// Each rank pushes at its own pace.
class FreeGossipPush final : public Answering::Rule {
 public:
  FreeGossipPush(SharedReplica& replica, const Settings& settings)
      : replica_(replica),
        period_(settings.whole("period")),
        weighted_(settings.flag("weighted")) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) const override { archive.put("mass", mass_); }
  void load(const base::Archive& archive) override { mass_ = archive.number("mass"); }

 private:
  static constexpr int mass_tag = first_free_tag;

  void push(int peer);
  void prepare(Worker& worker) override;
  void answer(comm::Communicator& group) override;
  double weight() const override { return mass_; }

  SharedReplica& replica_;
  std::int64_t period_;  ///< tau
  bool weighted_;
  double mass_ = 1;  ///< a; under the lock
  double sent_mass_ = 0;
  base::Vector sent_;
  base::Vector theirs_;  ///< of the service
  Transfers transfers_;
};

void FreeGossipPush::step(Worker& worker) {
  const Progress at = worker.progress();
  if ((replica_.steps + 1) % period_ == 0 && replica_.group.size() > 1)
    push(at.partner.value_or(gossip_peer(at.seed, replica_.steps / period_, replica_.group.rank(),
                                         replica_.group.size())));
  worker.compute_gradients();
  transfers_.wait();
  if (at.samples > 0) replica_.update(worker);
  replica_.take_snapshot(worker);
}

/// The reply says that the peer has taken them: when all ranks have left, no mass is under way.
void FreeGossipPush::push(int peer) {
  {
    const comm::Hold hold(*replica_.lock);
    sent_.copy(*replica_.x);
    if (weighted_) sent_mass_ = mass_ /= 2;
  }
  transfers_.add(replica_.group.start_send(sent_, peer, request_tag));
  if (weighted_) transfers_.add(replica_.group.start_send(vector_of(sent_mass_), peer, mass_tag));
  transfers_.add(replica_.group.start_receive(replica_.nothing(), peer, reply_tag));
}

void FreeGossipPush::answer(comm::Communicator& group) {
  for (int from = replica_.next_request(group); from != group.rank();
       from = replica_.next_request(group)) {
    group.receive(theirs_, from, request_tag);
    double mass = 0;
    if (weighted_) group.receive(vector_of(mass), from, mass_tag);
    {
      const comm::Hold hold(*replica_.lock);
      mass_ += mass;
      // Both masses underflow if a third rank takes no step for thousands of theirs.
      const double by_mass = mass_ > 0 ? mass / mass_ : 0.5;
      replica_.mix(theirs_, weighted_ ? by_mass : 1 / double(replica_.changes + 2));
    }
    group.send(replica_.nothing(), from, reply_tag);
  }
}

void FreeGossipPush::prepare(Worker& worker) {
  sent_ = worker.spare();
  theirs_ = worker.spare();
}

std::unique_ptr<Method> make(comm::Communicator& group, const Settings& settings) {
  if (gossips_freely(settings)) return answering<FreeGossipPush>(group, settings);
  return construct<GossipPushInRounds>(group, settings);
}

}  // namespace

Entry entry() {
  return {
      .name = "gossip_push",
      .summary = "each rank sends its weights to a random other rank, which averages them in",
      .paper = "arXiv:1611.04581",
      .options = {gossip_period(), gossip_mode(), speeds(),
                  flag("weighted", "true",
                       "weight each average so that the mean of all ranks is conserved (GoSGD)")},
      .role = gossip_role,
      .traits = gossip_traits,
      .make = make};
}

}  // namespace parajoule::methods::gossip_push
