#pragma once

// All that the program asks of MPI. A build has either with_mpi.cpp or without_mpi.cpp.

#include <functional>

#include "parallel/comm/communicator.h"
#include "parallel/comm/options.h"

namespace parajoule::trainer {

/// If not, ranks that mpirun or srun has started meet as those of torchrun do.
bool built_with_mpi();

/// Runs `body` among the ranks of MPI. If it throws, `failed` is called while that exception is
/// being handled, and all ranks end with the status that it returns.
void over_mpi(const comm::Options& options, const std::function<void(comm::Communicator&)>& body,
              const std::function<int()>& failed);

}  // namespace parajoule::trainer
