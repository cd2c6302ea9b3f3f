#pragma once

#include <functional>

#include "apps/trainer/meeting.h"
#include "parallel/comm/communicator.h"
#include "parallel/comm/options.h"

namespace parajoule::trainer {

/// Runs `body` as the rank that this process is: the only one, or one of those that mpirun or srun
/// has started. What it throws among several is printed, and ends the process; but Refused, which
/// all throw, is rethrown by the first, while the others return.
void as_rank(const comm::Options& options, const std::function<void(comm::Communicator&)>& body);

/// Collective. How many ranks compute on the same processors of the same machine as this one, which
/// is one of them if it counts.
int ranks_on_own_cores(comm::Communicator& world, Counts own = Counts::yes);

}  // namespace parajoule::trainer
