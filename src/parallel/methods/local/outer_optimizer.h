#pragma once

// The outer optimizer of DiLoCo and Streaming DiLoCo: SGD with Nesterov momentum, whose gradient d
// is the mean change of the replicas.
//
//   v <- mu v + d     phi <- phi - gamma (d + mu v)

#include <cstdint>

#include "base/settings.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

class OuterOptimizer {
 public:
  /// The settings have `outer_rate` and `outer_momentum`.
  explicit OuterOptimizer(const base::Settings& settings)
      : rate_(settings.number("outer_rate")), momentum_(settings.number("outer_momentum")) {}

  /// Each step begins with this call. Before the first of a run, phi becomes the worker's weights.
  void prepare(Worker& worker, std::int64_t steps_taken) {
    if (!weights_.made()) {
      weights_.make(worker.spare());
      velocity_.make(worker.spare());
    }
    if (steps_taken == 0) weights_->copy(worker.weights());
  }

  base::Vector weights() const { return *weights_; }  ///< phi

  /// Moves this range of phi. `difference` is the range's d, and is overwritten.
  void step(base::Range range, base::Vector difference) const {
    const base::Vector velocity = (*velocity_)[range];
    velocity.scale(momentum_);
    velocity.add(difference);
    difference.add(velocity, momentum_);
    weights()[range].add(difference, -rate_);
  }

  void save(base::Archive& archive) const {
    weights_.save(archive, "outer");
    velocity_.save(archive, "velocity");
  }
  void load(const base::Archive& archive) {
    weights_.load(archive, "outer");
    velocity_.load(archive, "velocity");
  }

 private:
  double rate_;      ///< gamma
  double momentum_;  ///< mu
  OwnVector weights_, velocity_;
};

}  // namespace parajoule::methods
