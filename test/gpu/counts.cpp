// A library that is preloaded before the stand-in, and adds a line to the trace for each kernel,
// each copy and each wait of the host. A call of cuBLAS or cuDNN counts as one kernel.
#include <cstddef>

#include <dlfcn.h>

#include "queues.h"
#include "state.h"

namespace standin {
namespace {

int note(const char* kind) {
  trace(kind, 0, current_operator() ? current_operator() : "-");
  return 0;
}

/// Calls the stand-in's function of this name.
template <class... Arguments>
int pass_on(const char* name, Arguments... arguments) {
  return reinterpret_cast<int (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(arguments...);
}

}  // namespace

extern "C" {

int __cudaLaunchKernel() { return note("launch"); }
int cudaLaunchKernel() { return note("launch"); }
int cudaLaunchKernelExC() { return note("launch"); }
int cublasGemmEx() { return note("launch"); }
int cublasGemmStridedBatchedEx() { return note("launch"); }
int cublasLtMatmul() { return note("launch"); }
int cublasSdot_v2() { return note("launch"); }
int cublasSgemm_v2() { return note("launch"); }
int cublasSgemmEx() { return note("launch"); }
int cublasSgemmStridedBatched() { return note("launch"); }
int cublasSgemv_v2() { return note("launch"); }
int cudnnBatchNormalizationForwardTrainingEx() { return note("launch"); }
int cudnnBatchNormalizationBackwardEx() { return note("launch"); }

int cudaMemsetAsync(void* to, int value, std::size_t bytes, Stream stream) {
  note("copy");
  return pass_on("cudaMemsetAsync", to, value, bytes, stream);
}
int cudaMemcpyAsync(char* to, const char* from, std::size_t bytes, int kind, Stream stream) {
  note("copy");
  return pass_on("cudaMemcpyAsync", to, from, bytes, kind, stream);
}
int cudaStreamSynchronize(Stream stream) {
  note("wait");
  return pass_on("cudaStreamSynchronize", stream);
}
int cudaEventSynchronize(void* event) {
  note("wait");
  return pass_on("cudaEventSynchronize", event);
}
int cudaDeviceSynchronize() {
  note("wait");
  return pass_on("cudaDeviceSynchronize");
}

}  // extern "C"
}  // namespace standin
