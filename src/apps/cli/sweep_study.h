#pragma once

// One sweep of a study: show its runs, then run or submit those that are not done.

#include <string>

#include "apps/cli/sweep_here.h"
#include "runs/study/study.h"

namespace parajoule::cli {

struct SweepRequest {
  std::string file;  ///< of the study, for messages
  bool dry_run = false;
};

/// Returns the exit status.
int sweep_study(study::Study study, const SweepRequest& request, const RunStarter& starter);

}  // namespace parajoule::cli
