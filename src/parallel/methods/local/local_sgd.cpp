// Local SGD: S. U. Stich, "Local SGD Converges Fast and Communicates Little", ICLR 2019,
// arXiv:1805.09767. Each rank trains alone; every H-th step all take the mean.
//
//   w_r <- w_r - lr * g_r(w_r)
//   every H steps:  w_r <- (w_1 + ... + w_R) / R
//
// Running statistics of normalisation are averaged with the weights. The optimizer's state stays
// each rank's own. A rank without samples in a step leaves its weights alone. What is evaluated is
// the mean of the replicas, as in the paper's analysis.
#include <cstdint>

#include "parallel/methods/options.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::local_sgd {
namespace {

class LocalSgd final : public Replicated {
 public:
  LocalSgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group), period_(settings.whole("period")) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }
  bool apart() const override { return steps_ % period_ != 0; }

 private:
  std::int64_t period_;
  std::int64_t steps_ = 0;
};

void LocalSgd::step(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ == 0) average(worker.weights(), worker.buffers());
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::common,
          .drift = 1,
          .round = settings.whole("period"),
          .elastic = true,
          .own_gradients = true,
          .groups = true};
}

}  // namespace

Entry entry() {
  return {.name = "local_sgd",
          .summary = "each rank trains alone; every `period` steps their weights are averaged",
          .paper = "arXiv:1805.09767",
          .options = {whole("period", "8", "steps from one average to the next (H)", 1)},
          .traits = traits,
          .make = construct<LocalSgd>};
}

}  // namespace parajoule::methods::local_sgd
