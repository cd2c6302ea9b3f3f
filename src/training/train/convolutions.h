#pragma once

// The convolution algorithms of a run: how its ranks agree on them, and how they are stored.

#include <functional>
#include <vector>

#include "training/nn/convolution_choice.h"
#include "training/train/memory_limits.h"
#include "training/train/training.h"

namespace parajoule::train {

/// Collective, once the run has begun or resumed. Gives the job's nets their algorithms, and
/// records them. A resumed run keeps its choice unless the key or the kind of device has changed.
/// `limits` are this rank's. Throws as `restored_convolutions`.
void choose_convolutions(Training& run, const std::vector<MemoryLimit>& limits);

/// Collective. Returns the slowest rank's time for `pass`: the best of three, after a warm-up.
base::Seconds agreed_time(comm::Communicator& group, const std::function<void()>& pass,
                          const std::function<base::Seconds()>& clock = monotonic_now);

/// Returns `layers` with the stored algorithms, if there are any. Throws Error{input} if one is
/// unknown or does not apply.
nn::Convolutions restored_convolutions(nn::Convolutions layers, const base::Archive& stored);

}  // namespace parajoule::train
