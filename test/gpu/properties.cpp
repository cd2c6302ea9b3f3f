// What CUDA tells of a GPU. The layout of these structures changes with its version, so they come
// from the headers beside PyTorch, which `run` has and the linter has not.
#ifdef STANDIN_HAS_HEADERS

#include <cstring>

#include <driver_types.h>

#include "state.h"

/// Each byte of the UUID of GPU 0 is 0x11, of GPU 1 0x22, and so on.
extern "C" int cudaGetDeviceProperties(cudaDeviceProp* properties, int gpu) {
  cudaDeviceProp& own = *properties = {};
  std::strcpy(own.name, "stand-in");
  std::memset(own.uuid.bytes, 0x11 * (standin::visible_gpus().at(gpu) + 1), sizeof own.uuid.bytes);
  own.major = 8;
  own.multiProcessorCount = 108;
  own.warpSize = 32;
  own.totalGlobalMem = standin::memory_of_gpu();
  own.maxThreadsPerBlock = 1024;
  own.maxThreadsPerMultiProcessor = 2048;
  own.maxBlocksPerMultiProcessor = 32;
  own.regsPerMultiprocessor = 65536;
  own.sharedMemPerBlock = 49152;
  own.sharedMemPerMultiprocessor = own.sharedMemPerBlockOptin = 166912;
  for (int& threads : own.maxThreadsDim) threads = 1024;
  for (int& blocks : own.maxGridSize) blocks = 65535;
  return cudaSuccess;
}

extern "C" int cudaFuncGetAttributes(cudaFuncAttributes* attributes) {
  *attributes = {};
  attributes->maxThreadsPerBlock = 1024;
  attributes->ptxVersion = attributes->binaryVersion = 80;
  return cudaSuccess;
}

#endif
