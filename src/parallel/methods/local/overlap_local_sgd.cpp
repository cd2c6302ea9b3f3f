// Overlap-Local-SGD: J. Wang, H. Liang, G. Joshi, "Overlap Local-SGD: An Algorithmic Approach to
// Hide Communication Delays in Distributed SGD", ICASSP 2020, arXiv:2002.09539. Every tau-th step
// each rank is pulled towards an anchor, and the mean of the replicas, from which the next anchor
// is made, is under way during the next tau steps.
//
//   x_i <- x_i - lr g_i(x_i)
//   every tau steps:  x_i <- (1 - alpha) x_i + alpha z
//                     v <- beta v + (mean_j x_j - z);  z <- z + v      ready at the next pull
//
// x and z begin equal, v at 0. The authors' code (JYWa/Overlap_Local_SGD) keeps v divided by the
// learning rate; the two differ only where the rate changes between two pulls. Its first round has
// tau + 1 steps, ours tau. The optimizer's momentum is each rank's own. A rank without samples in a
// step leaves its weights alone. Passes of training do not read running statistics, so their mean
// is taken where it is read. What is evaluated is the mean of the replicas; the end drops the
// anchor under way. One rank is pulled back to its own past: not plain SGD unless alpha is 0.
// With alpha = 1 all replicas become z and their mean says nothing new: refused.
#include <cstdint>

#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::overlap_local_sgd {
namespace {

class OverlapLocalSgd final : public Replicated {
 public:
  OverlapLocalSgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        period_(settings.whole("period")),
        pull_(settings.number("pull")),
        momentum_(settings.number("momentum")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void wait() override { sum_.wait(); }
  void prepare(Worker& worker);
  void move_anchor();

  std::int64_t period_;  ///< tau
  double pull_;          ///< alpha
  double momentum_;      ///< beta
  std::int64_t steps_ = 0;
  OwnVector mean_;      ///< of the replicas after the last pull, once `sum_` is done
  OwnVector anchor_;    ///< z, equal on all ranks
  OwnVector velocity_;  ///< v
  comm::Request sum_;
};

void OverlapLocalSgd::step(Worker& worker) {
  prepare(worker);
  Push push(sum_);
  worker.compute_gradients(push);
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ != 0) return;
  wait();
  move_anchor();
  worker.weights().lerp(*anchor_, pull_);
  mean_->copy(worker.weights());
  sum_ = group_.start_mean(*mean_);
}

void OverlapLocalSgd::prepare(Worker& worker) {
  if (mean_.made()) return;
  const bool begins = steps_ == 0;
  for (OwnVector* own : {&mean_, &anchor_, &velocity_}) own->make(worker.spare());
  if (!begins) return;
  mean_->copy(worker.weights());
  anchor_->copy(worker.weights());
}

void OverlapLocalSgd::move_anchor() {
  velocity_->scale(momentum_);
  velocity_->add(*mean_);
  velocity_->add(*anchor_, -1);
  anchor_->add(*velocity_);
}

void OverlapLocalSgd::save(base::Archive& archive) {
  wait();
  archive.put("steps", steps_);
  mean_.save(archive, "mean");
  anchor_.save(archive, "anchor");
  velocity_.save(archive, "velocity");
}

void OverlapLocalSgd::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  mean_.load(archive, "mean");
  anchor_.load(archive, "anchor");
  velocity_.load(archive, "velocity");
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (settings.number("pull") == 1)
    refuse(
        "overlap_local_sgd.pull = 1: every pull would undo what was trained since the last one, so "
        "nothing is learned; must be below 1");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const std::int64_t steps = 2 * settings.whole("period");
  return {.pace = Pace::common, .drift = steps, .round = steps, .spares = 3};
}

}  // namespace

Entry entry() {
  return {
      .name = "overlap_local_sgd",
      .summary =
          "each rank trains alone and is regularly pulled towards a mean computed in the "
          "background",
      .paper = "arXiv:2002.09539",
      .options = {whole("period", "2", "steps between two pulls (tau)", 1),
                  number("pull", "0.6",
                         "fraction of the distance to the mean that a pull covers (alpha), below 1",
                         0, 1),
                  number("momentum", "0.7", "momentum of the mean from one pull to the next (beta)",
                         0, 1)},
      .role = role,
      .traits = traits,
      .make = construct<OverlapLocalSgd>};
}

}  // namespace parajoule::methods::overlap_local_sgd
