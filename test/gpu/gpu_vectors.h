#pragma once

// Vectors on the stand-in's GPUs, for tests without libtorch.

#include <array>
#include <vector>

#include "base/vector.h"
#include "parallel/comm/gpu/cuda.h"

namespace standin {

inline constexpr std::array modes{"late", "early", "compute_late", "compute_early"};

template <class... Arguments>
void call_cuda(const char* name, Arguments... arguments) {
  auto* const function =
      reinterpret_cast<int (*)(Arguments...)>(parajoule::comm::cuda::function(name));
  parajoule::base::ensure(function(arguments...) == 0, name);
}

inline void use_streams(const char* mode) {
  reinterpret_cast<void (*)(const char*)>(parajoule::comm::cuda::function("standin_streams"))(mode);
}

inline void* gpu_bytes(std::size_t bytes) {
  void* address = nullptr;
  call_cuda("cudaMalloc", &address, bytes);
  return address;
}

/// The host waits for the computing stream.
inline void copy_bytes(void* to, const void* from, std::size_t bytes) {
  constexpr int by_address = 4;  // cudaMemcpyDefault
  call_cuda("cudaMemcpy", static_cast<char*>(to), static_cast<const char*>(from), bytes,
            by_address);
}

inline std::vector<double> downloaded(parajoule::base::Vector x) {
  std::vector<double> raw(x.count()), values(x.count());
  copy_bytes(raw.data(), x.data(), x.bytes());
  parajoule::base::Vector(std::span(values)).cast({raw.data(), x.count(), x.element()});
  return values;
}

}  // namespace standin
