#pragma once

// The operations of vectors on a GPU, as calls of libtorch on the thread's current stream.

#include <cstddef>
#include <memory>

#include "base/vector.h"

namespace parajoule::nn {

/// The table of vectors with Place::device; it is also DeviceKernels and an optimize::Updater.
/// It has no state that changes, and computes with CPU tensors for vectors on the host.
///
/// The host waits for the GPU only in operations that return a number or use host memory: `copy`
/// and `cast` between the places, `gather` and `scatter`. They are done with that memory on return.
/// A cast to integers does not check that the values fit.
const base::Operations& device_operations();

/// The same table for another size of temporary tensors: `piece` elements, and four times as many
/// in updates.
std::unique_ptr<base::Operations> make_device_operations(std::size_t piece);

}  // namespace parajoule::nn
