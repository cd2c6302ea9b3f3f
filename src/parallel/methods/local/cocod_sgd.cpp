// CoCoD-SGD: S. Shen, L. Xu, J. Liu, X. Liang, Y. Cheng, "Faster Distributed Deep Net Training:
// Computation and Communication Decoupled Stochastic Gradient Descent", IJCAI 2019,
// arXiv:1906.12043. While each rank takes k steps of its own, the mean of the weights that all had
// at the start of the round is under way; then each adds its own progress to it.
//
//   xhat <- sum_i p_i x_i                          under way during
//   y <- x_i;  k times:  y <- y - lr g_i(y)
//   x_i <- xhat + (y - x_i)
//
// All ranks take equal shares of the samples, so p_i = 1 / R; the paper's samples in proportion to
// the speed of a rank are not offered. Momentum is each rank's own, neither averaged nor reset, as
// in JYWa/Overlap_Local_SGD, another group's code. A rank without samples in a step leaves its
// weights alone. Passes of training do not read running statistics and their recursion is linear,
// so the mean of all is taken where it is read, not every round. What is evaluated is the mean of
// the replicas; it moves by the mean progress whatever was summed up, so the end drops the sum
// under way.
#include <cstdint>

#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::cocod_sgd {
namespace {

class CocodSgd final : public Replicated {
 public:
  CocodSgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group), period_(settings.whole("period")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return steps_ % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void wait() override { sum_.wait(); }
  void begin_round(Worker& worker);
  void end_round(base::Vector weights);

  std::int64_t period_;
  std::int64_t steps_ = 0;
  OwnVector start_;  ///< this rank's weights at the start of the round
  OwnVector mean_;   ///< theirs summed up, once `sum_` is done
  comm::Request sum_;
};

void CocodSgd::step(Worker& worker) {
  if (!start_.made()) {
    start_.make(worker.spare());
    mean_.make(worker.spare());
  }
  if (steps_ % period_ == 0) begin_round(worker);
  Push push(sum_);
  worker.compute_gradients(push);
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ == 0) end_round(worker.weights());
}

void CocodSgd::begin_round(Worker& worker) {
  start_->copy(worker.weights());
  mean_->copy(worker.weights());
  sum_ = group_.start_mean(*mean_);
}

void CocodSgd::end_round(base::Vector weights) {
  wait();
  mean_->add(*start_, -1);  // nothing at all, and not just little, if there is one rank
  weights.add(*mean_);
}

void CocodSgd::save(base::Archive& archive) {
  wait();
  archive.put("steps", steps_);
  start_.save(archive, "start");
  mean_.save(archive, "mean");
}

void CocodSgd::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  start_.load(archive, "start");
  mean_.load(archive, "mean");
}

Traits traits(const Settings& settings) {
  const std::int64_t steps = 2 * settings.whole("period");
  return {.pace = Pace::common, .drift = steps, .round = steps, .spares = 2};
}

}  // namespace

Entry entry() {
  return {.name = "cocod_sgd",
          .summary = "each rank trains alone while the weights of `period` steps ago are averaged",
          .paper = "arXiv:1906.12043",
          .options = {whole("period", "4",
                            "steps in a round, during which one average is computed (k)", 1)},
          .traits = traits,
          .make = construct<CocodSgd>};
}

}  // namespace parajoule::methods::cocod_sgd
