#pragma once

// What a run begins with.

#include "training/train/checkpoint.h"
#include "training/train/checkpoint_content.h"
#include "training/train/job.h"
#include "training/train/recorder.h"

namespace parajoule::train {

/// Goes on from the newest checkpoint; if there is none, takes the weights that the experiment
/// starts from, if it names any. Says so in the record, and which libraries compute. Throws
/// Error{input} that names the first difference if weights are of another model.
void begin(Job& job, Position& position, Checkpoints& checkpoints, Recorder& recorder);

/// Collective. In place of `begin`, if an earlier generation has handed something over: false if
/// not.
bool take_over(const Handover& handover, Job& job, Position& position, Recorder& recorder);

}  // namespace parajoule::train
