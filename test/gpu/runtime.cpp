// The CUDA runtime. Types are spelled by their size, so that this compiles without CUDA's headers.
// As with the real one, calls fail in a process that was forked after CUDA was first used.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <utility>

#include <sys/mman.h>
#include <unistd.h>

#include "state.h"

namespace standin {
namespace {

constexpr int success = 0, out_of_memory = 2, initialization_error = 3, not_ready = 600;
constexpr double lag = 0.05;  ///< seconds that the device is behind a host that does not wait

struct Event {
  Clock clock;
  double recorded = 0;
};

struct Runtime {
  char* device = nullptr;  ///< addresses that fault; their bytes lie `device_bytes` further on
  std::size_t used = 0;
  std::map<const char*, std::size_t> pinned;
  std::deque<Event> events;
  std::deque<char> handles;
  pid_t owner = 0;
  double settled = 0;  ///< the device has done all that it was given before this time
};

Runtime& runtime() {
  static auto* const one = new Runtime;
  return *one;
}

thread_local int current_gpu = 0;
thread_local int last_error = success;

bool on_device(const void* address) {
  const char* const begin = runtime().device;
  return begin && address >= begin && address < begin + device_bytes;
}

bool is_pinned(const char* address) {
  auto block = runtime().pinned.upper_bound(address);
  if (block == runtime().pinned.begin()) return false;
  --block;
  return address < block->first + block->second;
}

template <class Body>
int call(Body body) {
  if (runtime().owner == 0) runtime().owner = getpid();
  if (runtime().owner != getpid()) return last_error = initialization_error;
  const std::lock_guard lock(state().mutex);
  body();
  return success;
}

/// A call that makes a context on the thread's GPU.
template <class Body>
int in_context(Body body) {
  return call([&] {
    state().counts[contexts] |= 1L << current_gpu;
    body();
  });
}

void wait_for(const Clock& clock, double time) {
  ++state().counts[waits];
  merge(state().host, clock);
  runtime().settled = std::max(runtime().settled, time);
}

int answer(int* result, int value) {
  *result = value;
  return success;
}

int launched() {
  ++state().counts[kernels];
  return success;
}

int does_nothing() { return success; }

}  // namespace

State& state() {
  static auto* const one = new State;
  return *one;
}

void merge(Clock& into, const Clock& from) {
  for (const auto& [stream, calls] : from) into[stream] = std::max(into[stream], calls);
}

double now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

char* bytes_at(const void* address) {
  return static_cast<char*>(const_cast<void*>(address)) + (on_device(address) ? device_bytes : 0);
}

extern "C" {

long standin_count(int counter) { return state().counts[counter]; }

// Errors, devices and versions.

int cudaGetLastError() { return std::exchange(last_error, success); }
const char* cudaGetErrorString(int error) {
  return error == initialization_error ? "initialization error" : "error of the stand-in";
}
const char* cudaGetErrorName(int error) { return cudaGetErrorString(error); }
int cudaGetDeviceCount(int* count) {
  const char* const given = std::getenv("STANDIN_GPUS");
  return answer(count, given ? std::atoi(given) : 4);
}
int cudaGetDevice(int* gpu) {
  return call([&] { *gpu = current_gpu; });
}
int cudaSetDevice(int gpu) {
  current_gpu = gpu;
  return in_context(does_nothing);
}
int cudaDriverGetVersion(int* version) { return answer(version, 99000); }
int cudaRuntimeGetVersion(int* version) { return answer(version, 13020); }
int cudaDeviceGetAttribute(int* value) { return answer(value, 8); }
int cudaDeviceCanAccessPeer(int* can) { return answer(can, 0); }
int cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int* count) { return answer(count, 1); }
int cudaGetDriverEntryPointByVersion(const char*, int (**function)(), unsigned, std::uint64_t,
                                     int* found) {
  *function = does_nothing;
  return found ? answer(found, success) : success;
}
int cuDevicePrimaryCtxGetState(int gpu, int* flags, int* active) {
  *flags = 0;
  return answer(active, int(state().counts[contexts] >> gpu & 1));
}
int cuCtxGetCurrent(void** context) {
  *context = &state();
  return success;
}

// Memory. Nothing is given back.

int cudaMemGetInfo(std::size_t* free, std::size_t* total) {
  *free = *total = device_bytes;
  return success;
}
int cudaMalloc(void** address, std::size_t bytes) {
  Runtime& own = runtime();
  if (own.used + bytes > device_bytes) return last_error = out_of_memory;
  return in_context([&] {
    if (!own.device) {
      void* const both = mmap(nullptr, 2 * device_bytes, PROT_NONE,
                              MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
      if (both == MAP_FAILED) std::abort();
      own.device = static_cast<char*>(both);
      mprotect(own.device + device_bytes, device_bytes, PROT_READ | PROT_WRITE);
    }
    *address = own.device + own.used;
    own.used += (bytes + 4095) / 4096 * 4096;
  });
}
int cudaHostAlloc(char** address, std::size_t bytes) {
  return in_context([&] {
    *address = static_cast<char*>(std::calloc(bytes + 1, 1));
    runtime().pinned[*address] = bytes;
  });
}
/// `attributes` begins with the kind of memory (unregistered, host, device) and the GPU.
int cudaPointerGetAttributes(int* attributes, const char* address) {
  return call([&] {
    attributes[0] = on_device(address) ? 2 : int(is_pinned(address));
    attributes[1] = current_gpu;
  });
}
int cudaMemcpyAsync(char* to, const char* from, std::size_t bytes) {
  return in_context([&] {
    if (on_device(to) != on_device(from)) state().counts[copied_bytes] += long(bytes);
    if (on_device(from) && !on_device(to) && !is_pinned(to)) ++state().counts[pageable_reads];
    std::memmove(bytes_at(to), bytes_at(from), bytes);
  });
}
int cudaMemsetAsync(void* to, int value, std::size_t bytes) {
  return in_context([&] { std::memset(bytes_at(to), value, bytes); });
}

// Streams and events.

int cudaDeviceGetStreamPriorityRange(int* least, int* greatest) {
  *least = 0;
  return answer(greatest, -3);
}
int cudaStreamCreateWithPriority(Stream* stream) {
  return in_context([&] { *stream = &runtime().handles.emplace_back(); });
}
int cudaStreamCreateWithFlags(Stream* stream) { return cudaStreamCreateWithPriority(stream); }
int cudaStreamIsCapturing(Stream, int* status) {
  return call([&] { *status = 0; });
}
int cudaStreamGetCaptureInfo(Stream stream, int* status) {
  return cudaStreamIsCapturing(stream, status);
}
int cudaStreamSynchronize(Stream stream) {
  return in_context([&] { wait_for(state().streams[stream], now()); });
}
int cudaDeviceSynchronize() {
  return in_context([] {
    Clock all;
    for (const auto& [stream, clock] : state().streams) merge(all, clock);
    wait_for(all, now());
  });
}
int cudaEventCreateWithFlags(Event** event) {
  return in_context([&] { *event = &runtime().events.emplace_back(); });
}
int cudaEventDestroy() { return call(does_nothing); }
int cudaEventRecord(Event* event, Stream stream) {
  return in_context([&] { *event = {state().streams[stream], now()}; });
}
int cudaEventRecordWithFlags(Event* event, Stream stream) { return cudaEventRecord(event, stream); }
int cudaStreamWaitEvent(Stream stream, const Event* event) {
  return call([&] { merge(state().streams[stream], event->clock); });
}
int cudaEventSynchronize(const Event* event) {
  return call([&] { wait_for(event->clock, event->recorded); });
}
int cudaEventQuery(const Event* event) {
  bool passed = false;
  const int error = call([&] {
    passed = now() >= event->recorded + lag || runtime().settled >= event->recorded;
    if (passed) merge(state().host, event->clock);
  });
  return error != success || passed ? error : not_ready;
}
int cudaEventElapsedTime(float* milliseconds, const Event* begin, const Event* end) {
  *milliseconds = float(1e3 * (end->recorded - begin->recorded));
  return success;
}

// Kernels and cuBLAS.

int __cudaLaunchKernel() { return launched(); }
int cudaLaunchKernel() { return launched(); }
int cublasCreate_v2(void** handle) {
  return call([&] { *handle = &runtime().handles.emplace_back(); });
}
int cublasLtMatmulAlgoGetHeuristic(void*, void*, void*, void*, void*, void*, void*, int, void*,
                                   int* found) {
  return answer(found, 1);
}

}  // extern "C"
}  // namespace standin
