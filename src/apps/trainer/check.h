#pragma once

#include "apps/trainer/rank.h"
#include "runs/launch/launch.h"

namespace parajoule::trainer {

/// Finds out, without MPI, whether an experiment can be started here, and what its start needs.
/// Makes the run's folder. Throws base::Error with the reason if not.
launch::LaunchFacts check(const RankOptions& options);

}  // namespace parajoule::trainer
