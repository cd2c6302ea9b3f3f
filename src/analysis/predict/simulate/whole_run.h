#pragma once

// What a whole run takes, from what a rehearsal says of a step.

#include <cstdint>
#include <optional>

#include "analysis/predict/simulate/rehearsal.h"
#include "base/quantity.h"

namespace parajoule::simulate {

/// What an experiment says of how long its run is.
struct Length {
  std::int64_t epochs = 1;
  std::int64_t samples = 0;                ///< that an epoch takes; 0: not known
  std::optional<std::int64_t> steps = {};  ///< after which the run ends, even within an epoch
  bool evaluates_training_set = false;     ///< after each epoch
};

/// Nothing if neither the samples nor the steps are known.
std::optional<std::int64_t> steps_of(const Length& length, double samples_per_step);

struct WholeRun {
  std::int64_t steps = 0;  ///< of the ranks with the largest share of the samples
  base::Seconds time{0};
  base::Joules devices{0};                 ///< all of them
  std::optional<base::Joules> hosts = {};  ///< all nodes beside their devices, if known
};

/// So many steps as `outcome` says of one: where the method has several stages, that is already
/// their mean by their shares of the run. The short last step of an epoch counts as a full one.
/// Each epoch adds the start of the loader, and perhaps a forward pass over the training set.
/// Nothing if it is not known how many steps the run has.
std::optional<WholeRun> whole_run(const Rehearsal& rehearsal, const Length& length,
                                  const Outcome& outcome);

}  // namespace parajoule::simulate
