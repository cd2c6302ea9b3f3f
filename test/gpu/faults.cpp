// The fault $STANDIN_FAULT of the test device; `on` lists them. This library is preloaded before
// the stand-in, and hands each call on. NVML's faults are in bench_nvml.cpp.
#include <atomic>
#include <mutex>
#include <utility>

#include <dlfcn.h>
#include <unistd.h>

#include "state.h"

namespace {

constexpr int float16 = 6, bfloat16 = 9, no_kernel_image = 209;

std::atomic<void*> stream_of_sums, last_sum;  // the second is an event
thread_local int launch_error = 0;

bool planted(const char* fault) { return standin::variable("STANDIN_FAULT", "") == fault; }

template <class Result = int, class... Arguments>
Result next(const char* name, Arguments... arguments) {
  return reinterpret_cast<Result (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(arguments...);
}

int launch(const char* name) {
  return planted("no_kernels") ? launch_error = no_kernel_image : next(name);
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming, bugprone-reserved-identifier): the libraries' names
extern "C" {

int ncclAllReduce(const void* from, void* to, std::size_t count, int type, int operation,
                  void* communicator, void* stream) {
  stream_of_sums = stream;
  if (planted("wrong_sum") && type == bfloat16) type = float16;
  return next(__func__, from, to, count, type, operation, communicator, stream);
}

int cudaEventRecord(void* event, void* stream) {
  if (stream != nullptr && stream == stream_of_sums) last_sum = event;
  return next(__func__, event, stream);
}

int cudaStreamWaitEvent(void* stream, void* event) {
  static std::atomic<int> waits;
  if (planted("lost_wait") && event == last_sum && ++waits == 3) return 0;
  return next(__func__, stream, event);
}

int jpeg_read_header(void* decoder, int needs_image) {
  static std::mutex disk;  // More threads must not help.
  if (const std::lock_guard lock(disk); planted("starved_loader")) usleep(500'000);
  return next(__func__, decoder, needs_image);
}

int ncclGetVersion(int* version) {
  if (!planted("old_nccl")) return next(__func__, version);
  *version = 22602;
  return 0;
}

int __cudaLaunchKernel() { return launch(__func__); }
int cudaLaunchKernel() { return launch(__func__); }
int cudaGetLastError() {
  return launch_error != 0 ? std::exchange(launch_error, 0) : next(__func__);
}
const char* cudaGetErrorString(int error) {
  return error == no_kernel_image ? "no kernel image is available for execution on the device"
                                  : next<const char*>(__func__, error);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming, bugprone-reserved-identifier)
