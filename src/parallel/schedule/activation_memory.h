#pragma once

// The activations that a stage of a pipeline holds.

namespace parajoule::schedule {

/// Sizes are those of one microbatch, in any unit.
struct ActivationMemory {
  double input = 0;
  double kept = 0;  ///< by the stage's blocks, for the backward pass
  bool recompute = false;

  /// Each microbatch holds this from its forward to its backward pass.
  double stashed() const { return input + (recompute ? 0 : kept); }
  /// The running pass holds this in addition.
  double transient() const { return recompute ? kept : 0; }
};

}  // namespace parajoule::schedule
