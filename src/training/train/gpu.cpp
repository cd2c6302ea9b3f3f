#include <fmt/format.h>

#include <torch/torch.h>

#include "parallel/comm/gpu/nccl.h"
#include "training/nn/cuda_backend.h"
#include "training/nn/device_operations.h"
#include "training/train/device.h"
#include "training/train/gpu_clock.h"
#include "training/train/gpu_uploads.h"

namespace parajoule::train {
namespace {

class Gpu final : public Device {
 public:
  Gpu(int gpu, const experiment::Experiment& experiment, comm::Communicator& host)
      : gpu_(gpu),
        rank_(host.rank()),
        nccl_(host, {.gpu = gpu,
                     .allocate = std::bind_front(&Gpu::allocate, this),
                     .give_up = experiment.give_up}) {}

  base::Place place() const override { return base::Place::device; }
  comm::Communicator& world() override { return nccl_.world(); }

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
    nccl_.poll();
    clock_.deliver(passed);
  }

  void drain() override {
    nccl_.poll();
    comm::cuda::Event(comm::cuda::Stream::compute()).wait();
    poll();
  }

  void finish() override { nccl_.finish(); }

  void throw_own_failure() override {
    try {
      nccl_.poll();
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
    if (rank_ == 0)
      all.insert({{"cuda", comm::cuda::runtime_version()},
                  {"cudnn_version", nn::cudnn_version()},
                  {"nccl", comm::Nccl::version()}});
    return all;
  }

 private:
  int gpu_, rank_;
  std::deque<at::Tensor> blocks_;
  GpuUploads uploads_;
  GpuClock clock_;
  comm::Nccl nccl_;  ///< last, so that its kernels end before their memory is freed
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
    const auto has = [&](const char* words) { return line.find(words) != std::string::npos; };
    if (has("CUDA out of memory") || has("_ALLOC_FAILED"))
      throw base::Error(
          base::Fault::environment,
          fmt::format(
              "the GPU is out of memory; lower local_batch_size ({}) or "
              "evaluation_batch_size ({}), {}or split the model over more ranks",
              experiment.local_batch_size, experiment.evaluation_batch_size,
              experiment.precision.ends_with("16") ? "" : "use precision = \"bfloat16\", "));
    for (const std::string_view lead :
         {"CUDA error: ", "CUDA driver error: ", "cuDNN error: ", "cuFFT error: "})
      if (line.starts_with(lead)) throw comm::cuda::failure(line.substr(lead.size()));
    throw;
  }
}

}  // namespace parajoule::train
