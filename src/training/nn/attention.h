#pragma once

// Causal multi-head attention (Vaswani et al. 2017, arXiv:1706.03762). For each head of d numbers:
//   y = dropout(softmax(q k^T / sqrt(d))) v, where a token sees itself and those before it.

#include <cstdint>

#include <ATen/core/Tensor.h>

#include "training/nn/dropout.h"

namespace parajoule::nn {

/// qkv (B, T, 3 D) -> (B, T, D), in float32 or float64. A token has the queries of all heads, then
/// their keys, then their values. Queries are taken in tiles, each with only the keys that it sees,
/// which saves up to half of the work and memory.
at::Tensor causal_attention(const at::Tensor& qkv, std::int64_t heads, Masks masks = {});

/// The same by tensor operations, in the type of qkv; `causal_attention` calls it on a GPU. Without
/// masks it is libtorch's fused kernel. That kernel draws its own random numbers, so with masks the
/// tiles are computed one by one, and again in the backward pass: slower, but in as little memory.
at::Tensor tensor_attention(const at::Tensor& qkv, std::int64_t heads, const Masks& masks);

}  // namespace parajoule::nn
