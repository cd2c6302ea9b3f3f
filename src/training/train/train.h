#pragma once

// Trains: the loop that names no method, no model and no machine.

#include <cstdint>
#include <functional>
#include <string>

#include "parallel/comm/communicator.h"
#include "runs/experiment/experiment.h"
#include "training/train/handover.h"
#include "training/train/hardware.h"
#include "training/train/reporter.h"

namespace parajoule::train {

struct Outcome {
  bool stopped = false;    ///< by a signal; a checkpoint is written and the next start resumes
  std::int64_t steps = 0;  ///< done by the ranks that take most, over all starts
  std::string record;      ///< path, on rank 0
};

/// Whether this rank has been told to stop: asked at every step boundary, and between the parts of
/// an evaluation.
using AskedToStop = std::function<bool()>;

/// Collective over `group`, the world. Resumes from the newest checkpoint in `experiment.folder` if
/// there is one. Throws what went wrong; everything recorded until
/// then is in the record.
Outcome run(const experiment::Experiment& experiment, comm::Communicator& group, Reporter& reporter,
            const AskedToStop& asked_to_stop, const Hardware& hardware = {});

/// What one generation of an elastic run needs beside its experiment and its ranks.
struct Generation {
  Reporter& reporter;
  const AskedToStop& asked_to_stop;
  const Hardware& hardware;
  Handover& handover;
};

/// The same for the ranks of one generation, with a record of its own. Goes on from `handover`, if
/// any rank has kept something there, and leaves there what this rank has, however it ends.
Outcome run_generation(experiment::Experiment experiment, comm::Communicator& group,
                       const Generation& generation);

}  // namespace parajoule::train
