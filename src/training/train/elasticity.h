#pragma once

// How the training loop begins and ends one generation of an elastic run.

#include <exception>

#include "base/error.h"
#include "training/train/beginning.h"
#include "training/train/training.h"

namespace parajoule::train {

/// Keeps in a handover what the next generation needs. Without one, the run has fixed ranks.
class Elasticity {
 public:
  Elasticity(Training& run, Handover* handover) : run_(run), handover_(handover) {}
  bool on() const { return handover_ != nullptr; }

  /// Goes on from the generation before, if there was one, and otherwise as any run does.
  void begin() {
    if (!on() || !take_over(*handover_, run_.job, run_.at, run_.recorder))
      train::begin(run_.job, run_.at, run_.checkpoints, run_.recorder);
    keeps_ = on();
    end_step();
  }

  /// A batch that was taken counts even if its step fails, so that no sample is taken twice.
  void begin_step() { within_step_ = true; }
  void end_step() {
    within_step_ = false;
    if (keeps_) handover_->keep_weights(run_.job.worker.weights(), run_.job.worker.buffers());
  }

  /// Whether the run continues with other ranks after `error`.
  bool survives(const std::exception& error) const {
    const auto* ours = dynamic_cast<const base::Error*>(&error);
    return on() && ours != nullptr && ours->fault == base::Fault::peer && handover_->goes_on();
  }

  void hand_over() {
    if (!keeps_) return;
    Position next = run_.at;
    const std::int64_t further = std::ssize(next.ahead) + int(within_step_);
    next.step += further;
    next.steps += further;
    handover_->keep(state_to_hand_over(run_.job, next));
  }

 private:
  Training& run_;
  Handover* handover_;
  bool keeps_ = false;  ///< This rank has something to hand over.
  bool within_step_ = false;
};

}  // namespace parajoule::train
