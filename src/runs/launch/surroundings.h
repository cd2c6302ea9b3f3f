#pragma once

// Under what this process was started: by a person, or as one of many by a launcher.

#include <optional>
#include <string>
#include <string_view>

#include "base/environment.h"

namespace parajoule::launch {

using base::Environment;
using base::environment;

/// The part of a job that this process is, as whoever started it says.
struct Place {
  std::string starter;  ///< mpirun, srun, mpiexec, torchrun, or what stands for any other
  int rank = 0;
  int ranks = 1;
  std::string remedy;  ///< what to do when MPI finds a size of one all the same
  bool mpi = true;     ///< whether the starter lets MPI connect them
};

/// None when a person, a batch script, or a job step of one task started this one process.
/// Throws Error{environment} if RANK and WORLD_SIZE do not say enough.
std::optional<Place> place_in(const Environment& environment);

/// Whether this process is alone or the first of those that were started together: the one that
/// tells what all of them find. Ranks that were started one by one each speak for themselves.
bool speaks_for_all(const Environment& environment);

/// How many of `ranks` that mpirun starts here share a node at most. In an allocation of several
/// nodes Slurm says how it hands them out, "2(x3),1"; else there is one node.
int most_on_a_node(const Environment& environment, int ranks);

}  // namespace parajoule::launch
