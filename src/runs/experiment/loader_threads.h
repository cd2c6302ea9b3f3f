#pragma once

// The default of `loader_threads` on GPUs. It applies only once a rank knows its device and cores.

#include "runs/experiment/experiment.h"

namespace parajoule::experiment {

/// Gives the loader all `cores` of a rank but the one that launches kernels, unless
/// `loader_threads` was given.
void give_cores_to_loader(Experiment& experiment, int cores);

}  // namespace parajoule::experiment
