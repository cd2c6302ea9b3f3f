#pragma once

// How many compute threads a rank takes.

#include "parallel/comm/communicator.h"
#include "runs/experiment/experiment.h"

namespace parajoule::trainer {

/// Collective. Sets `threads`, unless it was given, and starts that many. Only now is it known who
/// else computes on the same cores: MPI itself may have bound this rank. Says so if `threads` is
/// too high, or if servers have no cores of their own.
void choose_threads(comm::Communicator& world, experiment::Experiment& experiment);

}  // namespace parajoule::trainer
