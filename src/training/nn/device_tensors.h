#pragma once

// What the operations, kernels and updates on a GPU share.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/vector.h"
#include "training/nn/libtorch.h"
#include "training/nn/replica.h"

namespace parajoule::nn::device_math {

inline at::Tensor flat(base::Vector values) { return view(values, {std::int64_t(values.count())}); }

/// `range` in pieces of `size` elements; the last may be shorter.
inline std::vector<base::Range> pieces(base::Range range, std::size_t size) {
  std::vector<base::Range> all;
  for (std::size_t begin = range.begin; begin < range.end; begin += size)
    all.push_back({begin, std::min(begin + size, range.end)});
  return all;
}

/// `value` in the precision in which `x` is computed. A value beyond float32 becomes infinite, as
/// in the host's loops; libtorch would throw.
inline double scalar_for(const at::Tensor& x, double value) {
  return x.scalar_type() == at::kDouble ? value : double(float(value));
}

}  // namespace parajoule::nn::device_math
