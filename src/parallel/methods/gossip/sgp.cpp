// Stochastic gradient push: M. Assran, N. Loizou, N. Ballas, M. Rabbat, "Stochastic Gradient Push
// for Distributed Deep Learning", ICML 2019, arXiv:1811.10792. On a directed graph of ranks with a
// column-stochastic P; every w begins at 1:
//
//   x_i <- x_i - lr g_i(z_i)
//   x_i <- sum_j p_ij x_j      w_i <- sum_j p_ij w_j      z_i = x_i / w_i
//
// The model holds z; x = w z exists only during a step. With `late` = tau (the paper's overlap SGP)
// what the others send is added tau steps later, and travels during these steps. The paper adds it
// at any time until then; a fixed delay makes runs repeatable. What is evaluated is sum x / sum w,
// without what is under way. Of a fenced rank w is taken, with this rank's own z. Momentum is each
// rank's own.
#include <cstdint>
#include <optional>
#include <vector>

#include "parallel/layout/directed.h"
#include "parallel/methods/gossip/finite_mean.h"
#include "parallel/methods/gossip/peers.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::sgp {
namespace {

constexpr int tag = 1;

class Sgp final : public Replicated {
 public:
  Sgp(comm::Communicator& group, const Settings& settings);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  layout::Edges edges(std::int64_t step) const;
  void prepare(Worker& worker);
  /// Room for x and, behind it, w: number `i` of those that `step` sends or receives.
  base::Vector room(base::Vector all, std::int64_t step, std::size_t i) const;
  void push(base::Vector x);
  void take(base::Vector x, std::int64_t step);
  void wait() override;
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers, w_);
  }

  std::optional<layout::Edges> edges_;  ///< none: the one-peer exponential graph
  std::int64_t late_;                   ///< tau
  std::int64_t steps_ = 0;
  double w_ = 1;
  std::size_t length_ = 0;  ///< of a message
  base::Vector sent_;
  OwnVector received_;
  FiniteMean mean_{group_};
  std::vector<Transfers> under_way_;  ///< of the last late + 1 steps
};

Sgp::Sgp(comm::Communicator& group, const Settings& settings)
    : Replicated(group),
      edges_(layout::fixed_edges(settings.word("topology"), group.rank(), group.size())),
      late_(settings.whole("late")),
      under_way_(std::size_t(late_) + 1) {}

void Sgp::step(Worker& worker) {
  prepare(worker);
  // The oldest messages are needed first.
  under_way_[std::size_t(steps_ + 1) % under_way_.size()].hide_behind_pass(worker);
  const base::Vector x = worker.weights();
  if (w_ != 1) x.scale(w_);
  if (worker.progress().samples > 0) worker.update();
  push(x);
  if (steps_ >= late_) take(x, steps_ - late_);
  if (w_ != 1) x.scale(1 / w_);
  ++steps_;
}

void Sgp::push(base::Vector x) {
  const layout::Edges now = edges(steps_);
  Transfers& transfers = under_way_[std::size_t(steps_) % under_way_.size()];
  for (std::size_t i = 0; i < now.from.size(); ++i)
    transfers.add(group_.start_receive(room(*received_, steps_, i), now.from[i], tag));
  for (std::size_t i = 0; i < now.to.size(); ++i) {
    const base::Vector message = room(sent_, steps_, i);
    message[{0, x.count()}].copy(x);
    message[{x.count(), length_}].fill(w_);
    message.scale(now.to[i].weight);
    transfers.add(group_.start_send(message, now.to[i].rank, tag));
  }
  if (now.to.empty()) return;
  x.scale(now.kept);
  w_ *= now.kept;
}

void Sgp::take(base::Vector x, std::int64_t step) {
  under_way_[std::size_t(step) % under_way_.size()].wait();
  const std::size_t senders = edges(step).from.size();
  for (std::size_t i = 0; i < senders; ++i) {
    const base::Vector message = room(*received_, step, i), theirs = message[{0, x.count()}];
    const double w = message[{x.count(), length_}].sum();
    if (theirs.finite())
      x.add(theirs);
    else
      x.scale(1 + w / w_);
    w_ += w;
  }
  // Messages without elements bring no w. What takes time is only whether it is 1.
  if (x.place() == base::Place::nowhere) w_ = late_ == 0 ? 1 : 0.5;
}

layout::Edges Sgp::edges(std::int64_t step) const {
  if (edges_) return *edges_;
  return layout::one_peer_exponential(group_.rank(), group_.size(), step);
}

void Sgp::prepare(Worker& worker) {
  if (received_.made()) return;
  const base::Vector weights = worker.weights();
  length_ = weights.count() + 1;
  const layout::Edges any = edges(0);
  const std::size_t each = under_way_.size() * length_;
  sent_ = group_.allocate(weights.element(), any.to.size() * each);
  received_.make(group_.allocate(weights.element(), any.from.size() * each));
}

base::Vector Sgp::room(base::Vector all, std::int64_t step, std::size_t i) const {
  const std::size_t begin =
      (i * under_way_.size() + std::size_t(step) % under_way_.size()) * length_;
  return all[{begin, begin + length_}];
}

void Sgp::wait() {
  for (Transfers& transfers : under_way_) transfers.wait();
}

void Sgp::save(base::Archive& archive) {
  wait();
  archive.put("ranks", std::int64_t(group_.size()));
  archive.put("steps", steps_);
  archive.put("w", w_);
  if (late_ > 0) received_.save(archive, "received");
}

void Sgp::load(const base::Archive& archive) {
  if (archive.whole("ranks") != group_.size()) return;  // all begin anew, with the same weights
  steps_ = archive.whole("steps");
  w_ = archive.number("w");
  received_.load(archive, "received");
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  layout::fixed_edges(settings.word("topology"), rank, ranks);
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::loose,
          .drift = drift_on_a_graph * (1 + settings.whole("late")),
          .fences = true,
          .elastic = true,
          .spares = 2};
}

}  // namespace

Entry entry() {
  return {.name = "sgp",
          .summary = "in every step each rank pushes half of its weights to one other rank in turn",
          .paper = "arXiv:1811.10792",
          .options = {word("topology", "exponential",
                           "who sends to whom: exponential (one peer in each step), or a file with "
                           "a column-stochastic matrix (P)"),
                      whole("late", "0",
                            "delay in steps before a rank adds the weights that it received (tau)",
                            0, usual_drift)},
          .role = role,
          .traits = traits,
          .make = construct<Sgp>};
}

}  // namespace parajoule::methods::sgp
