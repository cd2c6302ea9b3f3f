#include "training/train/gpu_uploads.h"

#include <torch/torch.h>

namespace parajoule::train {

BatchTensors GpuUploads::upload(const BatchTensors& batch) {
  const auto compute = comm::cuda::Stream::compute();
  slots_[turn_].used.emplace(compute);
  turn_ = 1 - turn_;
  Slot& slot = slots_[turn_];
  if (slot.uploaded) slot.uploaded->wait();

  constexpr std::size_t alignment = 512;
  const std::size_t targets = (batch.inputs.nbytes() / alignment + 1) * alignment;
  const std::size_t bytes = targets + batch.targets.nbytes();
  if (!slot.used || !slot.device.defined() || slot.device.nbytes() < bytes) {
    slot.device.reset();
    slot.pinned = at::empty(std::int64_t(bytes), at::dtype(at::kByte).pinned_memory(true));
    slot.device = at::empty(std::int64_t(bytes), at::dtype(at::kByte).device(at::kCUDA));
    slot.used.emplace(compute);  // libtorch hands out memory that earlier kernels still use
  }
  const auto staged = [&](const at::Tensor& values, std::size_t offset) {
    const auto place_in = [&](const at::Tensor& memory) {
      return memory.narrow(0, std::int64_t(offset), std::int64_t(values.nbytes()))
          .view(values.scalar_type())
          .as_strided(values.sizes(), values.strides());
    };
    place_in(slot.pinned).copy_(values);
    return place_in(slot.device);
  };
  BatchTensors result{staged(batch.inputs, 0), staged(batch.targets, targets)};
  slot.used->block(stream_);
  stream_.upload(slot.device.data_ptr(), slot.pinned.data_ptr(), bytes);
  slot.uploaded.emplace(stream_).block(compute);
  return result;
}

}  // namespace parajoule::train
