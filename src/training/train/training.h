#pragma once

// The state that the parts of the training loop share on one rank.

#include <optional>

#include "training/train/checkpoint_content.h"
#include "training/train/job.h"
#include "training/train/nan_guard.h"
#include "training/train/recorder.h"
#include "training/train/rescue.h"
#include "training/train/train.h"
#include "training/train/weights.h"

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

/// Collective, before the first step; it does nothing without `speeds = "auto"`. A resumed run
/// keeps the speeds of its checkpoint. The record gets them as the settings `speed.R`.
void share_by_speed(Training& run);

/// Collective. Evaluates, records and shows the metrics, keeps the weights in `best` if they are,
/// and moves on to the next epoch, or to the end if the target is reached. Returns false if a stop
/// has interrupted it.
bool evaluate_epoch(Training& run, std::optional<Best>& best);

/// Collective. Records the validation metrics as the set `interim` and leaves the training as it
/// is, unless they reach the target: then they count as those of the last epoch.
bool evaluate_within_epoch(Training& run, std::optional<Best>& best);

}  // namespace parajoule::train
