#pragma once

// A tensor that never changes, and is converted or uploaded only at its first use.

#include <utility>
#include <vector>

#include <ATen/core/Tensor.h>

namespace parajoule::nn {

/// Only one thread may use it at a time.
class Constant {
 public:
  Constant() = default;
  explicit Constant(at::Tensor values) : copies_{std::move(values)} {}

  /// The values in the element type and on the device of `other`.
  at::Tensor like(const at::Tensor& other) const {
    for (const at::Tensor& copy : copies_)
      if (copy.dtype() == other.dtype() && copy.device() == other.device()) return copy;
    return copies_.emplace_back(copies_.at(0).to(other.options()));
  }

 private:
  mutable std::vector<at::Tensor> copies_;  ///< the original comes first
};

}  // namespace parajoule::nn
