#include <algorithm>
#include <array>
#include <deque>
#include <exception>
#include <optional>
#include <sstream>

#include <fmt/format.h>

#include "parallel/comm/gpu/cuda.h"
#include "parallel/comm/gpu/nccl.h"
#include "parallel/comm/gpu/nccl_setup.h"
#include "parallel/comm/gpu/staged.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/gpus.h"
#include "training/nn/cuda_backend.h"
#include "training/nn/device_operations.h"
#include "training/nn/libtorch.h"
#include "training/train/batch_tensors.h"
#include "training/train/device.h"
#include "training/train/phases.h"

namespace parajoule::train {
namespace {

class GpuClock {
 public:
  /// Marks the compute stream. Phases end in destructors, so only `passed` throws a failure.
  void mark(Phases::Reached reached) noexcept;
  /// How many marks the GPU has passed and `deliver` has not had yet.
  std::size_t passed() const;
  void deliver(std::size_t marks);

 private:
  struct Mark {
    comm::cuda::Event event;
    base::Seconds time;  ///< when it was set; once delivered, when it was passed
    Phases::Reached reached;
  };

  std::deque<Mark> marks_;
  std::optional<Mark> last_;
  std::exception_ptr failure_;
};

void GpuClock::mark(Phases::Reached reached) noexcept {
  using comm::cuda::Event;
  try {
    const base::Seconds now = monotonic_now();
    marks_.push_back(
        {Event(comm::cuda::Stream::compute(), Event::Kind::timed), now, std::move(reached)});
  } catch (...) {
    failure_ = std::current_exception();
  }
}

std::size_t GpuClock::passed() const {
  if (failure_) std::rethrow_exception(failure_);
  const auto pending = [](const Mark& mark) { return !mark.event.passed(); };
  return std::size_t(std::ranges::find_if(marks_, pending) - marks_.begin());
}

/// A mark was passed after it was set and before now, which keeps the two clocks from drifting.
void GpuClock::deliver(std::size_t marks) {
  for (; marks > 0; --marks) {
    Mark mark = std::move(marks_.front());
    marks_.pop_front();
    if (last_)
      mark.time =
          std::clamp(last_->time + mark.event.since(last_->event), mark.time, monotonic_now());
    mark.reached(mark.time);
    last_ = std::move(mark);
  }
}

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

bool keeps_residual(const experiment::Choice& method) {
  return methods::method(method.name).offers("compression") &&
         methods::compression_in(method.settings).has_residual;
}

/// libtorch keeps freed pinned memory for the next call.
std::shared_ptr<void> pinned_bytes(std::size_t bytes) {
  const auto block = std::make_shared<at::Tensor>(
      at::empty(std::int64_t(bytes), at::dtype(at::kByte).pinned_memory(true)));
  return {block, block->data_ptr()};
}

/// This thread's kernels go to `stream` while the result lives. Unlike c10::cuda::CUDAStreamGuard,
/// libtorch's C interface needs no headers of CUDA.
std::shared_ptr<void> stream_guard(int gpu, const comm::cuda::Stream& stream) {
  using comm::cuda::function;
  comm::cuda::use_gpu(gpu);
  const auto create = reinterpret_cast<int (*)(void*, int, void**)>(
      function("aoti_torch_create_cuda_stream_guard"));
  void* guard = nullptr;
  if (create(stream.handle(), gpu, &guard) != 0)
    throw comm::cuda::failure("libtorch cannot change its stream");
  return {guard, reinterpret_cast<int (*)(void*)>(function("aoti_torch_delete_cuda_stream_guard"))};
}

class Gpu final : public Device {
 public:
  Gpu(int gpu, const experiment::Experiment& experiment, comm::Communicator& host)
      : gpu_(gpu), rank_(host.rank()) {
    const methods::GpuRoute route =
        gpu_route(methods::method(experiment.method.name).traits(experiment.method.settings));
    const auto zeros = std::bind_front(&Gpu::allocate, this);
    if (route != methods::GpuRoute::host)
      nccl_ = std::make_unique<comm::Nccl>(
          host, comm::Nccl::Options{.gpu = gpu, .allocate = zeros, .give_up = experiment.timeout});
    if (route == methods::GpuRoute::nccl) return;
    const auto run_on = [gpu, &experiment](const comm::cuda::Stream& stream, const auto& body) {
      const auto guard = stream_guard(gpu, stream);
      explaining_gpu_errors(experiment, body);
    };
    staged_ = comm::staged(
        nccl_ ? nccl_->world() : host,
        {.allocate = zeros, .pinned = pinned_bytes, .run_on = run_on, .collectives = !nccl_});
  }

  base::Place place() const override { return base::Place::device; }
  bool stages_transfers() const override { return staged_ != nullptr; }
  comm::Communicator& world() override { return staged_ ? *staged_ : nccl_->world(); }

  base::Vector allocate(base::Element element, std::size_t count) override {
    const at::Tensor& block = blocks_.emplace_back(at::zeros(
        std::int64_t(count * base::bytes_of(element)), at::dtype(at::kByte).device(at::kCUDA)));
    return {block.data_ptr(), count, element, place(), nn::device_operations()};
  }

  BatchTensors upload(const BatchTensors& batch) override { return uploads_.upload(batch); }

  void when_done(Phases::Reached reached) override { clock_.mark(std::move(reached)); }

  /// After an abort the GPU goes on with wrong numbers, so NCCL is asked after the GPU.
  void poll() override {
    const std::size_t passed = clock_.passed();
    if (nccl_) nccl_->poll();
    clock_.deliver(passed);
  }

  void drain() override {
    if (nccl_) nccl_->poll();
    comm::cuda::Event(comm::cuda::Stream::compute()).wait();
    poll();
  }

  void finish() override {
    if (nccl_) nccl_->finish();
  }

  void throw_own_failure() override {
    try {
      comm::cuda::Event(comm::cuda::Stream::compute()).passed();
      if (nccl_) nccl_->poll();
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::peer) throw;
    }
  }

  std::map<std::string, std::string> facts() const override {
    const comm::cuda::Description gpu = comm::cuda::describe(gpu_);
    const std::string own = fmt::format("rank.{}.gpu", rank_);
    std::map<std::string, std::string> all{{own, gpu.uuid}, {own + "_name", gpu.name}};
    if (const auto peak = nn::peak_gpu_bytes(gpu_))
      all[own + "_peak_bytes"] = fmt::to_string(*peak);
    std::istringstream variables(nccl_ ? comm::nccl::shared_variables() : "");
    for (std::string name; std::getline(variables, name, '=');)
      std::getline(variables, all[fmt::format("rank.{}.{}", rank_, name)], '\0');
    if (rank_ == 0)
      all.insert({{"cuda", comm::cuda::runtime_version()},
                  {"cudnn_version", nn::cudnn_version()},
                  {"nccl", comm::Nccl::version()},
                  {"gpu_messages", staged_ ? "host" : "nccl"}});
    return all;
  }

 private:
  int gpu_, rank_;
  std::deque<at::Tensor> blocks_;
  GpuUploads uploads_;
  GpuClock clock_;
  std::unique_ptr<comm::Nccl> nccl_;  ///< Its kernels end before the memory above is freed.
  std::unique_ptr<comm::Communicator> staged_;
};

}  // namespace

std::unique_ptr<Device> open_gpu(int gpu, const experiment::Experiment& experiment,
                                 comm::Communicator& host) {
  comm::cuda::use_gpu(gpu);
  nn::use_cuda(experiment.cudnn, experiment.tf32);
  return std::make_unique<Gpu>(gpu, experiment, host);
}

void explaining_gpu_errors(const experiment::Experiment& experiment,
                           const std::function<void()>& work) {
  try {
    work();
  } catch (const c10::Error& error) {
    const std::string line = error.msg().substr(0, error.msg().find('\n'));
    const auto has = [&](const char* words) { return line.contains(words); };
    if (has("CUDA out of memory") || has("_ALLOC_FAILED"))
      throw base::Error(
          base::Fault::environment,
          fmt::format("the GPU is out of memory; lower local_batch_size ({}) or "
                      "evaluation_batch_size ({}), {}{}or split the model over more ranks",
                      experiment.local_batch_size, experiment.evaluation_batch_size,
                      experiment.precision.ends_with("16") ? "" : "use precision = \"bfloat16\", ",
                      keeps_residual(experiment.method)
                          ? "use a compression without error feedback, "
                          : ""));
    for (const std::string_view lead :
         {"CUDA error: ", "CUDA driver error: ", "cuDNN error: ", "cuFFT error: "})
      if (line.starts_with(lead)) throw comm::cuda::failure(line.substr(lead.size()));
    throw;
  }
}

}  // namespace parajoule::train
