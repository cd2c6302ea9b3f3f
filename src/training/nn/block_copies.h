#pragma once

// The casts and copies of a block's parameters on a GPU, in a few launches instead of three each.

#include <cstddef>
#include <map>
#include <vector>

#include <ATen/core/Tensor.h>

namespace parajoule::nn {

class BlockCopies {
 public:
  /// `parameter` in the type of autocast. It lies in `weights`, which are cast only once. The
  /// result is undefined if it would not be aligned for tensor cores.
  at::Tensor lowered(const at::Tensor& parameter, const at::Tensor& weights);

  /// place = gradient / scale, by the next `flush` at the latest.
  void defer(const at::Tensor& place, const at::Tensor& gradient, double scale);

  /// Ends a pass over a block.
  void flush();

 private:
  struct Lists {
    std::vector<at::Tensor> places, gradients;
  };

  at::Tensor weights_, lowered_;
  std::map<at::ScalarType, Lists> deferred_;  ///< A kernel takes gradients of one type.
  std::size_t deferred_bytes_ = 0;
  double scale_ = 1;
};

}  // namespace parajoule::nn
