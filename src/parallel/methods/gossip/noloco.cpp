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
#include "parallel/methods/gossip/noloco.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/methods/local/biased_choice.h"

namespace parajoule::methods {

void Noloco::step(Worker& worker) {
  prepare(worker);
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % options_.period != 0) return;
  outer_step(worker.weights(), partner(worker.progress().seed, steps_ / options_.period - 1,
                                       group_.rank(), group_.size()));
}

void Noloco::outer_step(base::Vector weights, std::optional<int> partner) {
  constexpr int tag = 1;
  if (partner) {
    group_.exchange(weights, *partner, theirs_, *partner, tag);
    if (theirs_.finite()) weights.lerp(theirs_, 0.5);
  }
  weights.add(*outer_, -1);
  velocity_->scale(options_.outer_momentum);
  velocity_->add(weights, options_.outer_rate);
  outer_->add(*velocity_);
  weights.copy(*outer_);
}

std::optional<int> Noloco::partner(std::uint64_t seed, std::int64_t exchange, int rank, int ranks) {
  base::Stream stream = base::stream(seed, base::Purpose::strategy, exchange);
  const std::vector<std::int64_t> order = drawn(ranks, ranks, stream);
  const std::size_t beside = std::size_t(std::ranges::find(order, rank) - order.begin()) ^ 1U;
  if (beside == order.size()) return std::nullopt;
  return int(order[beside]);
}

void Noloco::check(Options options, int ranks) {
  const double limit = 2 * (1 - options.outer_momentum * options.outer_momentum);
  if (ranks <= 2 || options.outer_rate < limit) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("noloco.outer_rate = {}: with outer_momentum = {} the ranks would "
                                "drift apart; must be below {:.3g}, or lower the momentum",
                                options.outer_rate, options.outer_momentum, limit));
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

}  // namespace parajoule::methods
