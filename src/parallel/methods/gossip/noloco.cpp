// NoLoCo: J. Kolehmainen, N. Blagoev, J. Donaghy, O. Ersoy, C. Nies, "NoLoCo: No-all-reduce Low
// Communication Training Method for Large Models", 2025, arXiv:2506.10911. Each rank trains alone.
// Every H steps the ranks are drawn into pairs (r, s), and each takes an outer step:
//
//   v_r <- mu v_r + gamma ((w_r + w_s) / 2 - phi_r)     phi_r <- phi_r + v_r     w_r <- phi_r
//
// The paper has one rate for the pair's mean progress and one for the pull to its mean phi. With
// equal rates, as in the authors' code, they add up to this line, so only w is sent. The paper's
// random routing between pipelines is left out. Our choices: pairs are neighbours in an order drawn
// from the seed; a rank without a partner, or with a fenced one, is its own mean. The inner
// optimizer's state is each rank's own.
#include <cstdint>
#include <optional>

#include <fmt/format.h>

#include "parallel/methods/gossip/finite_mean.h"
#include "parallel/methods/gossip/peers.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::noloco {
namespace {

class Noloco final : public Replicated {
 public:
  Noloco(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        period_(settings.whole("period")),
        outer_rate_(settings.number("outer_rate")),
        outer_momentum_(settings.number("outer_momentum")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers);
  }
  void prepare(Worker& worker);
  void outer_step(base::Vector weights, std::optional<int> partner);

  std::int64_t period_;    ///< H
  double outer_rate_;      ///< gamma
  double outer_momentum_;  ///< mu
  std::int64_t steps_ = 0;
  OwnVector outer_;     ///< phi
  OwnVector velocity_;  ///< v
  base::Vector theirs_;
  FiniteMean mean_{group_};
};

void Noloco::step(Worker& worker) {
  prepare(worker);
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ != 0) return;
  outer_step(worker.weights(), paired_peer(worker.progress().seed, steps_ / period_ - 1,
                                           group_.rank(), group_.size()));
}

void Noloco::outer_step(base::Vector weights, std::optional<int> partner) {
  constexpr int tag = 1;
  if (partner) {
    group_.exchange(weights, *partner, theirs_, *partner, tag);
    if (theirs_.finite()) weights.lerp(theirs_, 0.5);
  }
  weights.add(*outer_, -1);
  velocity_->scale(outer_momentum_);
  velocity_->add(weights, outer_rate_);
  outer_->add(*velocity_);
  weights.copy(*outer_);
}

void Noloco::prepare(Worker& worker) {
  if (outer_.made()) return;
  const base::Vector same = worker.spare(), zero = worker.spare();
  same.copy(worker.weights());
  zero.fill(0);
  outer_.make(same);
  velocity_.make(zero);
  theirs_ = worker.spare();
}

void Noloco::save(base::Archive& archive) {
  archive.put("steps", steps_);
  outer_.save(archive, "outer");
  velocity_.save(archive, "velocity");
}

void Noloco::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  outer_.load(archive, "outer");
  velocity_.load(archive, "velocity");
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  const double rate = settings.number("outer_rate"), momentum = settings.number("outer_momentum");
  const double limit = 2 * (1 - momentum * momentum);
  if (ranks > 2 && rate >= limit)
    refuse(
        fmt::format("noloco.outer_rate = {}: with outer_momentum = {} the ranks would "
                    "drift apart; must be below {:.3g}, or lower the momentum",
                    rate, momentum, limit));
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::loose,
          .drift = usual_drift,
          .round = settings.whole("period"),
          .fences = true,
          .elastic = true,
          .outer_optimizer = true,
          .spares = 3};
}

}  // namespace

Entry entry() {
  return {.name = "noloco",
          .summary =
              "each rank trains alone; every `period` steps random pairs take an outer step, like "
              "diloco",
          .paper = "arXiv:2506.10911",
          .options = {whole("period", "50", "steps between two outer steps (H)", 1),
                      number("outer_rate", "0.7", "learning rate of the outer step (gamma)", 0),
                      number("outer_momentum", "0.5", "momentum of the outer step (mu)", 0, 1)},
          .role = role,
          .traits = traits,
          .make = construct<Noloco>};
}

}  // namespace parajoule::methods::noloco
