#pragma once

// From what all ranks hold to a checkpoint and back.

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/archive.h"
#include "parallel/comm/communicator.h"
#include "training/train/agreement.h"
#include "training/train/checkpoint.h"
#include "training/train/handover.h"
#include "training/train/job.h"

namespace parajoule::train {

/// Where training stands: the steps that all ranks have done, counted as the ranks that take most
/// count them.
struct Position {
  std::int64_t epoch = 0;  ///< under way, from 0
  std::int64_t step = 0;   ///< done in it; all of them: its evaluation is still to come
  std::int64_t steps = 0;  ///< done in all epochs
  double loss_sum = 0;     ///< of the epoch so far, over the samples of all ranks
  double loss_samples = 0;
  double last_loss = 0;              ///< mean of the epoch before
  std::int64_t evaluated_epoch = 0;  ///< the last one; it seeds `augment_validation`
  std::deque<Standing> ahead = {};   ///< further steps that this rank has done
};

/// Collective. What is equal on all ranks is shared; the rest is each rank's own. Where replicas
/// differ, the weights to evaluate are stored beside them, so that another number of ranks can go
/// on from there. The entries show the job's memory, so they must be written before the next step.
Checkpoint gather(Job& job, const Position& position);

/// What this rank holds between two steps, as a checkpoint from which all ranks can go on. It is
/// not collective, and so lacks the method's state. Its entries show the job's memory too.
Checkpoint gather_alone(Job& job, Position position);

/// Takes a checkpoint up. Returns lines that say what could not be taken up (with another number of
/// ranks, what was each rank's own). Throws Error{input} that names the first difference if the
/// checkpoint is of another experiment, or of another number of ranks where those take different
/// numbers of steps: what is left of an epoch could not be shared out anew.
std::vector<std::string> take_up(Job& job, Position& position,
                                 const Checkpoints::Restored& restored);

/// What goes from one generation of an elastic run to the next, beside the weights. The method is
/// made anew. Neither is collective. `take_up` throws Error{environment} if this rank has other
/// data.
Handover::State state_to_hand_over(Job& job, const Position& position);
void take_up(Job& job, Position& position, const Handover::State& state);

}  // namespace parajoule::train
