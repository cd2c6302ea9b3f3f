// HPSGD: Y. Zhou, Q. Ye, H. Zhang, J. Lv, "HPSGD: Hierarchical Parallel SGD With Stale Gradients
// Featuring", 2020, arXiv:2009.02701. Ranks train on replicas while the gradients of the period
// before are summed; then these move the global weights, from which the replicas start again.
//
//   S <- S + g_r(x)      x <- x - lr g_r(x)          every step
//   W <- W - lr P / R    x <- W    P := sum_r S, started    S := 0         at the end of a period,
//                                                    in place of the step of x
//
// P is the sum that was started one period ago: gradients are exactly one period old. A rank's
// gradient weighs R n_r / n, which is 1 if all take equally many samples, as in the paper.
//
// The authors' code (github.com/Soptq/Hierarchical_Local_SGD) differs in ways that we take for
// defects. It loses one period's sum in every epoch: here every sum is applied, the last two by
// `finish`. It ends a period when it sees locally that the sum has arrived, so that ranks may do so
// in different steps: here a period has H steps, equal on all ranks. If H is to follow the network
// it is the number of steps that the last sum took on the slowest rank, agreed where a period ends:
// asked in each step, the answer would wait behind the sum. Their first period goes on from the
// replica: here that starts again from W as all others do.
//
// The rule moves W and x by one optimizer, so that must keep nothing between steps: momentum is
// refused. Weight decay acts on W once a period. What is evaluated is W.
#include <cstdint>
#include <optional>
#include <utility>

#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"

namespace parajoule::methods::hierarchical_parallel_sgd {
namespace {

void check_optimizer(const Settings&, std::optional<double> momentum) {
  if (momentum == 0.0) return;
  refuse(
      "hierarchical_parallel_sgd: updates two sets of weights and cannot keep "
      "momentum or moments for both; use optimizer = \"sgd\" with sgd.momentum = 0");
}

class HierarchicalParallelSgd final : public Method {
 public:
  HierarchicalParallelSgd(comm::Communicator& group, const Settings& settings)
      : group_(group),
        adaptive_(settings.flag("adaptive")),
        period_(adaptive_ ? 1 : settings.whole("period")) {}

  void step(Worker& worker) override;
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  void finish(Worker& worker) override;
  bool apart() const override { return steps_ > 0; }

 private:
  void begin(Worker& worker);
  void apply_last_period(Worker& worker);
  std::int64_t steps_of_the_last_sum();

  comm::Communicator& group_;
  bool adaptive_;           ///< H follows from how long sums take
  std::int64_t period_;     ///< H
  OwnVector global_;        ///< W, equal on all ranks
  OwnVector sum_;           ///< S: this rank's gradients since the period began
  OwnVector last_;          ///< P: those of the period before, of all ranks once they have arrived
  bool has_last_ = false;   ///< whether P exists
  comm::Request arriving_;  ///< P
  std::int64_t steps_ = 0;  ///< of the period
  std::optional<std::int64_t> arrived_after_;  ///< so many steps of it, P, on this rank
};

void HierarchicalParallelSgd::begin(Worker& worker) {
  if (global_.made()) return;
  check_optimizer({}, worker.momentum());
  const base::Vector global = worker.spare();
  global.copy(worker.weights());
  global_.make(global);
  sum_.make(worker.spare());
  last_.make(worker.spare());
}

void HierarchicalParallelSgd::step(Worker& worker) {
  begin(worker);
  Push push(arriving_);
  worker.compute_gradients(push);
  const Progress at = worker.progress();
  if (at.samples > 0)
    sum_->add(worker.gradients(), double(at.samples * group_.size()) / double(at.samples_of_all));
  ++steps_;
  // The host runs ahead of a GPU. Reading a value makes it wait for the end of this step.
  if (adaptive_ && !arrived_after_ && sum_->place() == base::Place::device) (*sum_)[{0, 1}].sum();
  if (!arrived_after_ && arriving_.done()) arrived_after_ = steps_;
  if (steps_ < period_) {
    if (at.samples > 0) worker.update();
    return;
  }
  apply_last_period(worker);
  if (adaptive_) period_ = steps_of_the_last_sum();
  worker.weights().copy(*global_);
  std::swap(sum_, last_);
  has_last_ = true;
  arriving_ = group_.start_mean(*last_);
  arrived_after_.reset();
  sum_->fill(0);
  steps_ = 0;
}

/// One more than the period had if it was waited for.
std::int64_t HierarchicalParallelSgd::steps_of_the_last_sum() {
  return std::int64_t(group_.maximum(double(arrived_after_.value_or(steps_ + 1))));
}

void HierarchicalParallelSgd::apply_last_period(Worker& worker) {
  if (!has_last_) return;
  arriving_.wait();
  worker.update(*global_, *last_);
  has_last_ = false;
}

void HierarchicalParallelSgd::evaluation_weights(Worker& worker, base::Vector weights,
                                                 base::Vector buffers) {
  begin(worker);
  weights.copy(*global_);
  buffers.copy(worker.buffers());
}

void HierarchicalParallelSgd::save(base::Archive& archive) {
  arriving_.wait();
  archive.put("steps", steps_);
  archive.put("period", period_);
  archive.put("has_last", std::int64_t(has_last_));
  global_.save(archive, "global");
  sum_.save(archive, "sum");
  last_.save(archive, "last");
}

void HierarchicalParallelSgd::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  period_ = archive.whole("period");
  has_last_ = archive.whole("has_last") != 0;
  global_.load(archive, "global");
  sum_.load(archive, "sum");
  last_.load(archive, "last");
}

void HierarchicalParallelSgd::finish(Worker& worker) {
  begin(worker);
  apply_last_period(worker);
  if (steps_ > 0) {
    group_.mean(*sum_);
    worker.update(*global_, *sum_);
  }
  sum_->fill(0);
  steps_ = 0;
  worker.weights().copy(*global_);
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (settings.flag("adaptive") && is_given(settings, "period"))
    refuse(
        "hierarchical_parallel_sgd.adaptive = true: chooses the period itself; set only one of the "
        "two");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const bool adaptive = settings.flag("adaptive");
  // An adaptive period is not known here. A rank that is further ahead waits for shared decisions.
  const std::int64_t steps = adaptive ? 8 : 2 * settings.whole("period");
  Traits stated{
      .pace = Pace::common, .drift = steps, .round = steps, .accumulates = true, .spares = 3};
  if (adaptive) stated.needs = {{Need::Kind::clock, "adaptive"}};
  return stated;
}

}  // namespace

Entry entry() {
  return {
      .name = "hierarchical_parallel_sgd",
      .summary =
          "each rank trains alone; each period's gradients are summed and update the global "
          "weights one period later",
      .paper = "arXiv:2009.02701",
      .options = {whole("period", "4", "steps in a period (H)", 1),
                  flag("adaptive", "false",
                       "make each period as long as the last all-reduce took on the slowest rank")},
      .role = role,
      .traits = traits,
      .make = construct<HierarchicalParallelSgd>,
      .check_optimizer = check_optimizer};
}

}  // namespace parajoule::methods::hierarchical_parallel_sgd
