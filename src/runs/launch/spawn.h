#pragma once

// Starting the ranks of one machine where there is no mpirun.

#include <string>
#include <vector>

namespace parajoule::launch {

/// Starts `program` once for each rank, with RANK, WORLD_SIZE and, unless that is set, MASTER_PORT.
/// Passes on USR1 and TERM. When rank 0 has ended, or TERM has come, the ranks have three seconds
/// before they are killed. Returns the status of the first rank that failed, 128 + n for a signal
/// n. Throws Error{environment}.
int spawn_ranks(int ranks, const std::vector<std::string>& program);

/// Whether PATH has a file of this name.
bool is_installed(const std::string& name);

}  // namespace parajoule::launch
