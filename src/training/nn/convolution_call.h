#pragma once

// One pass through a convolution layer, as plain memory.

#include <cstdint>

namespace parajoule::nn {

struct ConvolutionShape {
  std::int64_t batch = 1;
  std::int64_t in = 1, out = 1;        ///< channels
  std::int64_t height = 1, width = 1;  ///< of the input
  std::int64_t kernel = 3;             ///< odd
  std::int64_t stride = 1;
  bool input_gradient = true;  ///< false for the first layer

  std::int64_t out_height() const { return (height - 1) / stride + 1; }
  std::int64_t out_width() const { return (width - 1) / stride + 1; }
  std::int64_t out_pixels() const { return batch * out_height() * out_width(); }
  bool operator==(const ConvolutionShape&) const = default;
};

/// All memory is in channels-last order, and results are overwritten. The batch is not empty.
template <class T>
struct ConvolutionCall {
  ConvolutionShape shape;
  int threads = 1;
  T* workspace = nullptr;
  const T* x = nullptr;
  const T* weight = nullptr;
  const T* bias = nullptr;  ///< optional
  T* y = nullptr;           ///< only in the forward pass
  const T* dy = nullptr;    ///< only in the backward pass, like the next two
  T* dx = nullptr;          ///< optional
  T* dweight = nullptr;
};

}  // namespace parajoule::nn
