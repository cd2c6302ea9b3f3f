#pragma once

// The kernels of compression as calls of libtorch.

#include <cstddef>

#include "parallel/kernels/kernels.h"

namespace parajoule::nn::device_math {

/// No kernel makes the host wait. Casts and signs work on `piece` elements at a time; the selection
/// needs a temporary copy of its vector, and breaks ties in any way.
void run_kernel(const kernels::Call& call, std::size_t piece);

}  // namespace parajoule::nn::device_math
