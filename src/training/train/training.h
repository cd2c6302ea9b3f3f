#pragma once

// The state that the parts of the training loop share on one rank.

#include "training/train/checkpoint_content.h"
#include "training/train/job.h"
#include "training/train/nan_guard.h"
#include "training/train/recorder.h"
#include "training/train/rescue.h"
#include "training/train/train.h"

namespace parajoule::train {

struct Training {
  bool steps_are_done() const { return experiment.steps && at.steps >= *experiment.steps; }
  bool done() const { return at.epoch >= experiment.epochs; }
  /// Collective.
  bool any_rank_is_asked_to_stop() const { return control.maximum(double(asked_to_stop())) > 0; }

  const experiment::Experiment& experiment;
  Reporter& reporter;
  const AskedToStop& asked_to_stop;
  comm::Communicator& control;  ///< all ranks, apart from the method's own collectives
  Recorder& recorder;
  Job& job;
  Checkpoints checkpoints{experiment.folder, control};
  NanGuard nan{control, job.together.get(), job.worker, recorder, job.traits.fences};
  Rescue rescue{job};
  Position at = {};
};

}  // namespace parajoule::train
