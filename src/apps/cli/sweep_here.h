#pragma once

// The runs of a study on this machine, one after the other.

#include <string>

#include "runs/launch/signals.h"
#include "runs/study/program.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Runs what is not done. A run that fails is told, and the others go on; the status is that of the
/// first that failed. `experiment`: the text they vary.
int run_here(const study::Study& study, const std::string& experiment, study::Program& program,
             launch::Signals& signals);

}  // namespace parajoule::cli
