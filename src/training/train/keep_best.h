#pragma once

#include <cstdint>

#include "training/train/job.h"
#include "training/train/recorder.h"
#include "training/train/weights.h"

namespace parajoule::train {

/// Keeps the weights that were just evaluated. If they cannot be written, the record says so and
/// training goes on.
void keep_best(Best& best, Job& job, double loss, std::int64_t epoch, Recorder& recorder);

}  // namespace parajoule::train
