#pragma once

// The algorithms that can compute a convolution layer.

#include <cstdint>
#include <span>
#include <string_view>

#include <ATen/core/Tensor.h>

#include "training/nn/convolution_call.h"

namespace parajoule::nn {

struct ConvolutionAlgorithm {
  std::string_view name;  ///< stored in checkpoints
  /// Whether it can compute this layer. Batch, height and width do not matter.
  bool (*applies)(const ConvolutionShape&);
  /// The estimated time of both passes, in multiply-adds of a large matrix product. It is the same
  /// on all machines.
  double (*cost)(const ConvolutionShape&);
  /// The elements that a pass allocates beside its results. They are freed when the pass ends.
  std::int64_t (*workspace)(const ConvolutionShape&, int threads);
  void (*float32)(const ConvolutionCall<float>&);
  void (*float64)(const ConvolutionCall<double>&);
};

/// The first is "libtorch", which applies to every layer and whose workspace counts as 0.
std::span<const ConvolutionAlgorithm> convolution_algorithms();

/// Returns the convolution, padded by half the kernel, as a part of the graph. `bias` may be
/// undefined. Our algorithms take float32 and float64 on CPUs; libtorch computes all else.
at::Tensor convolve(const ConvolutionAlgorithm& algorithm, const at::Tensor& x,
                    const at::Tensor& weight, const at::Tensor& bias, std::int64_t stride);

}  // namespace parajoule::nn
