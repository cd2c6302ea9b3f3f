#pragma once

// An operation of one input with a backward pass of our own.

#include <functional>

#include <ATen/core/Tensor.h>

namespace parajoule::nn {

/// Computes the gradient of the input from that of the output.
using Backward = std::function<at::Tensor(const at::Tensor&)>;

/// Returns `output`, which was computed from `input` without gradients, as a part of its graph.
/// `backward` must not hold `output`; what it holds is freed after the backward pass.
at::Tensor with_backward(const at::Tensor& input, at::Tensor output, Backward backward);

}  // namespace parajoule::nn
