#pragma once

// Batches on their way to the GPU.

#include <array>
#include <optional>

#include "parallel/comm/gpu/cuda.h"
#include "training/train/batch_tensors.h"

namespace parajoule::train {

/// Two slots take turns: one is filled on a stream of its own while the GPU computes on the other.
/// A host that is more than three batches ahead of the GPU waits here.
class GpuUploads {
 public:
  /// The host's memory is free on return. Work on the result must be started before the next call.
  BatchTensors upload(const BatchTensors& batch);

 private:
  struct Slot {
    at::Tensor pinned, device;  ///< bytes
    std::optional<comm::cuda::Event> uploaded, used;
  };

  comm::cuda::Stream stream_ = comm::cuda::Stream::create();
  std::array<Slot, 2> slots_;
  std::size_t turn_ = 0;  ///< the slot of the last batch
};

}  // namespace parajoule::train
