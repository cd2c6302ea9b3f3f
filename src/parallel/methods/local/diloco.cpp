// DiLoCo: A. Douillard et al., "DiLoCo: Distributed Low-Communication Training of Language Models",
// 2023, arXiv:2311.08105. Each rank trains alone with the inner optimizer. Every H steps, all take
// an outer step of SGD with Nesterov momentum:
//
//   d <- mean_r (phi - w_r)     v <- mu v + d     phi <- phi - gamma (d + mu v)     w_r <- phi
//
// A compression applies to the mean of the differences. The inner optimizer's state is each rank's
// own and is never reset. Our choices: H is 100 unless given; running statistics are averaged in
// the outer step; between outer steps, the mean of the replicas is evaluated.
#include <cstdint>
#include <memory>

#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/local/outer_optimizer.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::diloco {
namespace {

class Diloco final : public Replicated {
 public:
  Diloco(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        period_(settings.whole("period")),
        outer_(settings),
        compressor_(compression_in(settings).make(group, settings)) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return (steps_ + 1) % period_ != 0; }
  bool apart() const override { return steps_ % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void outer_step(Worker& worker);

  std::int64_t period_;  ///< H
  OuterOptimizer outer_;
  std::unique_ptr<Compressor> compressor_;
  std::int64_t steps_ = 0;
};

void Diloco::step(Worker& worker) {
  outer_.prepare(worker, steps_);
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ == 0) outer_step(worker);
}

void Diloco::outer_step(Worker& worker) {
  const base::Vector difference = worker.weights();
  difference.scale(-1);
  difference.add(outer_.weights());
  compressor_->all_reduce(worker, difference, 1.0 / group_.size());
  outer_.step({0, difference.count()}, difference);
  worker.weights().copy(outer_.weights());
  group_.mean(worker.buffers());
}

void Diloco::save(base::Archive& archive) {
  archive.put("steps", steps_);
  outer_.save(archive);
  compressor_->save(archive);
}

void Diloco::load(const base::Archive& archive) {
  steps_ = count_in(archive, "steps");
  outer_.load(archive);
  compressor_->load(archive);
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  check_compression(settings);
  if (compression_in(settings).has_momentum(settings) && settings.number("outer_momentum") > 0)
    refuse("diloco: momentum correction replaces the outer momentum; set outer_momentum = 0");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::common,
          .drift = 1,
          .round = settings.whole("period"),
          .elastic = true,
          .outer_optimizer = true,
          .own_gradients = true,
          .groups = true,
          .spares = compression_in(settings).has_residual ? 3 : 2};
}

}  // namespace

Entry entry() {
  return {.name = "diloco",
          .summary = "each rank trains alone; every `period` steps all take an outer Nesterov step",
          .paper = "arXiv:2311.08105",
          .options = {whole("period", "100", "steps between two outer steps (H)", 1),
                      number("outer_rate", "0.7", "learning rate of the outer step (gamma)", 0),
                      number("outer_momentum", "0.9", "momentum of the outer step (mu)", 0, 1)},
          .addons = {compression_addon()},
          .role = role,
          .traits = traits,
          .make = construct<Diloco>};
}

}  // namespace parajoule::methods::diloco
