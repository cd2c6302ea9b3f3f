#pragma once

// The evaluations at the end of an epoch and within it, and what follows from them.

#include <optional>

#include "training/train/training.h"
#include "training/train/weights.h"

namespace parajoule::train {

/// Collective. Evaluates, records and shows the metrics, keeps the weights in `best` if they are,
/// and moves on to the next epoch, or to the end if the target is reached. Returns false if a stop
/// has interrupted it.
bool evaluate_epoch(Training& run, std::optional<Best>& best);

/// Collective. Records the validation metrics as the set `interim` and leaves the training as it
/// is, unless they reach the target: then they count as those of the last epoch.
bool evaluate_within_epoch(Training& run, std::optional<Best>& best);

}  // namespace parajoule::train
