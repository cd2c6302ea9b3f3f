#pragma once

// A fully connected layer with the activation that may follow. Only sources of nn/ that know torch
// include this.

#include "training/nn/channel_loops.h"
#include "training/nn/gelu.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {

/// y = x weight^T + bias, then ReLU: x (B, ..., in), weight (out, in), bias (out) -> (B, ..., out).
/// The gradients of weight and bias are computed where they land in the replica, so that they are
/// written once and read by nobody; for a large layer and a small batch libtorch spends a quarter
/// of the step on zeroing and adding them. The bias may be undefined.
at::Tensor linear(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias,
                  channel_loops::Activation activation);

/// The same with a bias and GELU, of which only the derivative is kept for the way back.
at::Tensor linear_gelu(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias,
                       Gelu form);

}  // namespace parajoule::nn
