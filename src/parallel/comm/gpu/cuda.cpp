#include "parallel/comm/gpu/cuda.h"

#include <array>
#include <span>

#include <dlfcn.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace parajoule::comm::cuda {
namespace {

// These numbers are those of driver_types.h.
constexpr int insufficient_driver = 35, no_device = 100, not_ready = 600;
constexpr int host_to_device = 1, device_to_host = 2, capability_major = 75;
constexpr unsigned stream_non_blocking = 1, event_blocking_sync = 1, event_disable_timing = 2;

/// cudaDeviceProp has begun like this since CUDA 10, and has about 1,000 bytes.
struct Properties {
  std::array<char, 256> name;
  std::array<unsigned char, 16> uuid;
  std::array<char, 12> windows_identifiers;
  std::size_t bytes;
  std::array<char, 8000> rest;
};

void check(int status) {
  if (status != 0)
    throw failure(reinterpret_cast<const char* (*)(int)>(function("cudaGetErrorString"))(status));
}

template <class... Arguments>
int status_of(const char* name, Arguments... arguments) {
  return reinterpret_cast<int (*)(Arguments...)>(function(name))(arguments...);
}

void call(const char* name, auto... arguments) { check(status_of(name, arguments...)); }

std::shared_ptr<void> owned(void* handle, const char* destroy) {
  return {handle, reinterpret_cast<int (*)(void*)>(function(destroy))};
}

int version_of(const char* name) {
  int version = 0;
  call(name, &version);
  return version;
}

std::string version_text(int version) {
  return fmt::format("{}.{}", version / 1000, version % 1000 / 10);
}

}  // namespace

void* function(const char* name) {
  if (void* const found = dlsym(RTLD_DEFAULT, name)) return found;
  throw base::Error(base::Fault::environment,
                    fmt::format("this libtorch comes without {}; install PyTorch with pip, and "
                                "build with `./quickstart --torch python3`",
                                name));
}

base::Error failure(const std::string& text) {
  const auto has = [&](const char* words) { return text.contains(words); };
  const char* remedy = "check the GPU with nvidia-smi, and start the same command again to resume";
  if (has("out of memory")) remedy = "end the other programs on the GPU, which nvidia-smi lists";
  if (has("no kernel image")) remedy = "build against a PyTorch that supports this GPU";
  if (has("unsupported toolchain")) remedy = "update the NVIDIA driver";
  return {base::Fault::environment, fmt::format("CUDA has failed: {}; {}", text, remedy)};
}

bool finds_gpu() {
  constexpr const char* driver = "cudaDriverGetVersion";
  if (dlsym(RTLD_DEFAULT, driver) == nullptr || version_of(driver) == 0) return false;
  int count = 0;
  return status_of("cudaGetDeviceCount", &count) == insufficient_driver || count > 0;
}

int gpu_count() {
  const auto refuse = [](const std::string& why) {
    throw base::Error(base::Fault::environment, why);
  };
  const int driver = version_of("cudaDriverGetVersion");
  if (driver == 0) refuse("this machine has no NVIDIA driver; run on a node with GPUs");
  int count = 0;
  const int status = status_of("cudaGetDeviceCount", &count);
  if (status == insufficient_driver)
    refuse(
        fmt::format("the NVIDIA driver is too old: it supports CUDA {0}, and libtorch needs {1}; "
                    "update it, or build against a PyTorch for CUDA {2}.x",
                    version_text(driver), runtime_version(), driver / 1000));
  if (status != no_device) check(status);
  if (count == 0)
    refuse("no GPU is visible; check CUDA_VISIBLE_DEVICES, or ask Slurm with --gpus-per-node");
  return count;
}

Description describe(int gpu) {
  Properties properties{};
  call("cudaGetDeviceProperties", &properties, gpu);
  Description found{.index = gpu,
                    .name = properties.name.data(),
                    .uuid = "GPU",
                    .generation = 0,
                    .bytes = properties.bytes};
  std::span<const unsigned char> left = properties.uuid;
  for (const std::size_t bytes : {4, 2, 2, 2, 6}) {
    found.uuid += fmt::format("-{:02x}", fmt::join(left.first(bytes), ""));
    left = left.subspan(bytes);
  }
  call("cudaDeviceGetAttribute", &found.generation, capability_major, gpu);
  return found;
}

std::string runtime_version() { return version_text(version_of("cudaRuntimeGetVersion")); }

void use_gpu(int gpu) { call("cudaSetDevice", gpu); }

Stream Stream::create() {
  int lowest = 0, highest = 0;
  call("cudaDeviceGetStreamPriorityRange", &lowest, &highest);
  void* handle = nullptr;
  call("cudaStreamCreateWithPriority", &handle, stream_non_blocking, highest);
  Stream stream;
  stream.handle_ = owned(handle, "cudaStreamDestroy");
  return stream;
}

void Stream::upload(void* to, const void* pinned, std::size_t bytes) const {
  call("cudaMemcpyAsync", to, pinned, bytes, host_to_device, handle());
}

void Stream::download(void* pinned, const void* from, std::size_t bytes) const {
  call("cudaMemcpyAsync", pinned, from, bytes, device_to_host, handle());
}

Event::Event(const Stream& stream, Kind kind) {
  void* handle = nullptr;
  call("cudaEventCreateWithFlags", &handle,
       kind == Kind::timed ? 0U : event_blocking_sync | event_disable_timing);
  handle_ = owned(handle, "cudaEventDestroy");
  call("cudaEventRecord", handle, stream.handle());
}

bool Event::passed() const {
  const int status = status_of("cudaEventQuery", handle_.get());
  if (status == not_ready)
    status_of("cudaGetLastError");  // libtorch would take it for an error of its next kernel
  else
    check(status);
  return status == 0;
}

void Event::block(const Stream& stream) const {
  call("cudaStreamWaitEvent", stream.handle(), handle_.get(), 0U);
}

void Event::wait() const {
  if (!passed()) call("cudaEventSynchronize", handle_.get());
}

base::Seconds Event::since(const Event& earlier) const {
  float milliseconds = 0;
  call("cudaEventElapsedTime", &milliseconds, earlier.handle_.get(), handle_.get());
  return base::Seconds(double(milliseconds) / 1000);
}

}  // namespace parajoule::comm::cuda
