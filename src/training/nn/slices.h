#pragma once

// Runs loops of our own over tensors of float32 or float64.

#include <algorithm>
#include <cstddef>
#include <span>

#include <ATen/Parallel.h>
#include <ATen/core/Tensor.h>

#include "training/nn/parts.h"

namespace parajoule::nn {

/// The values as such loops take them: contiguous, and 16 bits as float32.
inline at::Tensor for_loops(const at::Tensor& x) {
  return (x.scalar_type() == at::kDouble ? x : x.to(at::kFloat)).contiguous();
}

/// Calls act(i, pointer to in[i], span of out[i]) for each index of the first axis, on all threads.
/// Both tensors are contiguous and of one shape.
template <class Act>
void for_slices(const at::Tensor& in, const at::Tensor& out, const Act& act) {
  const auto count = std::size_t(in.size(0)), size = std::size_t(in.numel()) / count;
  const std::size_t parts = std::min(count, std::size_t(at::get_num_threads()));
  const auto run = [&](const auto* from, auto* to) {
    in_parts(parts, [&](std::size_t part) {
      for (std::size_t i = count * part / parts; i < count * (part + 1) / parts; ++i)
        act(i, from + i * size, std::span(to + i * size, size));
    });
  };
  if (in.scalar_type() == at::kDouble)
    run(in.data_ptr<double>(), out.data_ptr<double>());
  else
    run(in.data_ptr<float>(), out.data_ptr<float>());
}

}  // namespace parajoule::nn
