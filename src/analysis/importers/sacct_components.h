#pragma once

// Heterogeneous jobs of Slurm, which sacct lists as `17+0`, `17+1` ...

#include <vector>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// Makes one run of the components of each such job, with a source for each. The run keeps the id
/// of its first component. If some are missing or not metered, it gets a doubt.
std::vector<OldRun> with_components_joined(std::vector<OldRun> runs);

}  // namespace parajoule::importers
