#pragma once

// The runs of a study without a queue, one after the other.

#include <functional>
#include <string>

#include "apps/cli/sweep_run.h"
#include "runs/launch/signals.h"
#include "runs/study/program.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Trains one run, which has its folder, to its end.
using TrainRun = std::function<Ran(const study::Run&)>;

struct RunStarter {
  launch::Signals& signals;
  TrainRun train = {};  ///< empty: `parajoule train` on this machine
};

/// Runs what is not done. A run that fails is told, and the others go on; the status is that of the
/// first that failed. `experiment`: the text they vary.
int run_in_turn(const study::Study& study, const std::string& experiment, study::Program& program,
                const RunStarter& starter);

}  // namespace parajoule::cli
