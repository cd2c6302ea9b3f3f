#pragma once

// The arithmetic of the optimizers as calls of libtorch.

#include <cstddef>

#include "parallel/optimize/updater.h"

namespace parajoule::nn::device_math {

/// An update never makes the host wait, and leaves the gradients as they are. It works on up to
/// `piece` elements at a time, or on one longer layer of LARS or LAMB, with at most one temporary
/// tensor of that size (LAMB: two). Norms have the precision of the weights.
void run_update(const optimize::Update& update, std::size_t piece);

}  // namespace parajoule::nn::device_math
