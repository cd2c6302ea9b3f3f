#pragma once

// How an optimizer hands the arithmetic of a step to the device that has its vectors. Settings and
// state stay with the optimizer, so its archive is the same everywhere.

#include <cstdint>
#include <optional>
#include <vector>

#include "base/vector.h"
#include "parallel/optimize/decay.h"
#include "parallel/optimize/layers.h"
#include "parallel/optimize/moments.h"

namespace parajoule::optimize {

/// One step, by the formulas at the top of the optimizer's source. Vectors are not cut to `range`.
struct Update {
  enum class Rule : std::uint8_t { sgd, nesterov, adam, adamw, lars, lamb };
  Rule rule;
  base::Vector weights, gradients;
  base::Range range;
  double rate;
  const Decay& decay;
  std::vector<Layers::Layer> layers = {};  ///< those of `range`, for LARS and LAMB

  // SGD and LARS have the following.
  base::Vector velocity = {};  ///< empty for SGD without momentum
  double momentum = 0;
  double trust = 0;

  // Adam, AdamW and LAMB have the following.
  base::Vector first = {}, second = {};
  std::optional<Betas> betas = {};
  std::vector<StepCounts::Counted> steps = {};  ///< of `range`, including this one
};

/// A base of the `base::Operations` of a device on which optimizers run.
class Updater {
 public:
  virtual ~Updater() = default;
  virtual void update(const Update& update) const = 0;
};

/// Null for vectors that the optimizer's own loops update. Those accept only host memory.
inline const Updater* updater_of(base::Vector values) {
  return dynamic_cast<const Updater*>(&values.operations());
}

}  // namespace parajoule::optimize
