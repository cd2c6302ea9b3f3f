// Decentralized parallel SGD: X. Lian, C. Zhang, H. Zhang, C.-J. Hsieh, W. Zhang, J. Liu, "Can
// Decentralized Algorithms Outperform Centralized Algorithms?", NeurIPS 2017, arXiv:1705.09056. On
// a graph of ranks with a symmetric, doubly stochastic W, in every step:
//
//   x_i <- sum_j w_ij x_j - lr g_i(x_i)
//
// The gradient is that of the weights before mixing, so they travel during the pass. The shuffled
// ring is that of W. Zhang et al., "Improving Efficiency in Large-Scale Decentralized Distributed
// Training", ICASSP 2020, arXiv:2002.01119: all ranks derive the order of each step from the seed.
// Momentum is each rank's own. In place of a fenced neighbour's weights a rank takes its own, so W
// stays doubly stochastic among the others.
//
// With a period tau, the ranks mix only in every tau-th step. With `blocking` they mix after that
// step's update, so nothing hides the transfer. Both together are local decentralized SGD, the
// baseline of oldsgd.cpp:
//
//   x_i <- sum_j w_ij (x_j - lr g_j(x_j))
#include <cstdint>
#include <optional>
#include <vector>

#include "base/seed.h"
#include "parallel/layout/topology.h"
#include "parallel/methods/gossip/finite_mean.h"
#include "parallel/methods/gossip/peers.h"
#include "parallel/methods/options.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::dpsgd {
namespace {

/// The row of W for `rank`; none: a ring that is shuffled in every step.
std::optional<layout::Mixing> mixing_of(const Settings& settings, int rank, int ranks) {
  if (settings.word("topology") == "shuffled_ring") return std::nullopt;
  return layout::mixing(settings.word("topology"), rank, ranks, {"shuffled_ring"});
}

class Dpsgd final : public Replicated {
 public:
  Dpsgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        mixing_(mixing_of(settings, group.rank(), group.size())),
        period_(settings.whole("period")),
        blocking_(settings.flag("blocking")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers);
  }
  layout::Mixing row(std::uint64_t seed) const;
  void start_exchange(Worker& worker, const layout::Mixing& mixing);
  void mix(base::Vector weights, const layout::Mixing& row);

  std::optional<layout::Mixing> mixing_;
  std::int64_t period_;  ///< tau
  bool blocking_;
  std::int64_t steps_ = 0;
  std::vector<base::Vector> theirs_;  ///< of each neighbour
  FiniteMean mean_{group_};
  Transfers transfers_;
};

void Dpsgd::step(Worker& worker) {
  const bool mixes = !next_step_is_local();
  const layout::Mixing mixing = mixes ? row(worker.progress().seed) : layout::Mixing();
  if (mixes && !blocking_) start_exchange(worker, mixing);
  transfers_.hide_behind_pass(worker);
  if (mixes && !blocking_) mix(worker.weights(), mixing);
  if (worker.progress().samples > 0) worker.update();
  if (mixes && blocking_) {
    start_exchange(worker, mixing);
    mix(worker.weights(), mixing);
  }
  ++steps_;
}

void Dpsgd::start_exchange(Worker& worker, const layout::Mixing& mixing) {
  constexpr int tag = 1;
  for (std::size_t i = 0; i < mixing.neighbours.size(); ++i) {
    if (i == theirs_.size()) theirs_.push_back(worker.spare());
    transfers_.add(group_.start_receive(theirs_[i], mixing.neighbours[i].rank, tag));
    transfers_.add(group_.start_send(worker.weights(), mixing.neighbours[i].rank, tag));
  }
}

layout::Mixing Dpsgd::row(std::uint64_t seed) const {
  if (mixing_) return *mixing_;
  return layout::shuffled_ring(group_.rank(), group_.size(),
                               base::stream(seed, base::Purpose::strategy, steps_)());
}

void Dpsgd::mix(base::Vector weights, const layout::Mixing& row) {
  transfers_.wait();
  double own = row.self;
  std::vector<std::size_t> taken;
  for (std::size_t i = 0; i < row.neighbours.size(); ++i) {
    if (theirs_[i].finite())
      taken.push_back(i);
    else
      own += row.neighbours[i].weight;
  }
  if (taken.empty()) return;
  weights.scale(own);
  for (const std::size_t i : taken) weights.add(theirs_[i], row.neighbours[i].weight);
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  mixing_of(settings, rank, ranks);
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::loose,
          .drift = drift_on_a_graph,
          .round = settings.whole("period"),
          .fences = true,
          .elastic = true,
          .spares = 1};
}

}  // namespace

Entry entry() {
  return {
      .name = "dpsgd",
      .summary = "in every step each rank averages its weights with those of its neighbours",
      .paper = "arXiv:1705.09056",
      .options =
          {word("topology", "ring",
                "which ranks are neighbours: ring, exponential, shuffled_ring, "
                "complete, or a file with the mixing matrix (W)"),
           whole("period", "1", "steps from one average to the next (tau)", 1),
           flag(
               "blocking", "false",
               "exchange the weights after the update, instead of while the gradient is computed")},
      .role = role,
      .traits = traits,
      .make = construct<Dpsgd>};
}

}  // namespace parajoule::methods::dpsgd
