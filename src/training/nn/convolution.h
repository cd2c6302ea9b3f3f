#pragma once

// The algorithms that can compute a convolution layer.

#include <cstdint>
#include <span>

#include <ATen/core/Tensor.h>

#include "training/nn/convolution_call.h"

namespace parajoule::nn {

/// The first is "libtorch", which applies to every layer and whose workspace counts as 0.
std::span<const ConvolutionAlgorithm> convolution_algorithms();

/// Returns the convolution, padded by half the kernel, as a part of the graph. `bias` may be
/// undefined. Our algorithms take float32 and float64 on CPUs; libtorch computes all else.
at::Tensor convolve(const ConvolutionAlgorithm& algorithm, const at::Tensor& x,
                    const at::Tensor& weight, const at::Tensor& bias, std::int64_t stride);

}  // namespace parajoule::nn
