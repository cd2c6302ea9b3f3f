#pragma once

// The CUDA part of libtorch. It is loaded at run time, so building needs no CUDA.

#include <cstdint>
#include <optional>
#include <string>

namespace parajoule::nn {

/// Whether this libtorch has a CUDA part and is new enough. Loads nothing.
bool has_cuda();

/// Loads that part, with CUDA, cuDNN and NCCL, and makes their symbols global. The first call must
/// come before the process's first pass through any net, even a profile on the CPU: libtorch looks
/// for CUDA only once. Throws Error{environment} with the remedy.
void load_cuda();

/// Prepares the calling thread, which has chosen its GPU: backward passes then run on this thread.
/// Both switches hold for the whole process. cuDNN times its algorithms for each new shape.
void use_cuda(bool cudnn, bool tf32);

/// The version of the loaded cuDNN, such as "9.10.2", or "none".
std::string cudnn_version();

/// The most memory that tensors have taken at once, if this libtorch tells. Needs `use_cuda`.
std::optional<std::int64_t> peak_gpu_bytes(int gpu);

}  // namespace parajoule::nn
