#pragma once

// The evaluation at the end of an epoch, and what follows from it.

#include <optional>

#include "training/train/training.h"
#include "training/train/weights.h"

namespace parajoule::train {

/// Collective. Evaluates, records and shows the metrics, keeps the weights in `best` if they are,
/// and moves on to the next epoch. Returns false if a stop has interrupted it.
bool evaluate_epoch(Training& run, std::optional<Best>& best);

}  // namespace parajoule::train
