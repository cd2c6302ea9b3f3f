#pragma once

// GPT-2 (Radford et al. 2019, "Language Models are Unsupervised Multitask Learners"): a decoder
// with learned positions, normalisation before attention and MLP, and the embedding as its last
// layer. Parameters have the published names, but matrices are (outputs, inputs).

#include <cstdint>
#include <span>
#include <vector>

#include <ATen/core/Tensor.h>

#include "training/nn/dropout.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// Causal multi-head attention (Vaswani et al. 2017, arXiv:1706.03762). For each head of d numbers:
///   y = dropout(softmax(q k^T / sqrt(d))) v, where a token sees itself and those before it.
///
/// qkv (B, T, 3 D) -> (B, T, D), in float32 or float64. A token has the queries of all heads, then
/// their keys, then their values. Queries are taken in tiles, each with only the keys that it sees,
/// which saves up to half of the work and memory.
at::Tensor causal_attention(const at::Tensor& qkv, std::int64_t heads, Masks masks = {});

/// The same by tensor operations, in the type of qkv; `causal_attention` calls it on a GPU. It is
/// libtorch's fused kernel, except for masks in float64 (see dropout.h).
at::Tensor tensor_attention(const at::Tensor& qkv, std::int64_t heads, const Masks& masks);

struct Gpt2 {
  std::int64_t layers;
  std::int64_t width;
  std::int64_t heads;
  std::int64_t context;
  std::int64_t vocabulary;
  double dropout;  ///< of the embeddings, the attention and both residual branches
};

/// Tokens as floats (B, 1, 1, context) -> logits of each next token (B, context, vocabulary).
/// Throws Error{usage} if the heads do not divide the width.
Net make_gpt2(const Gpt2& options);

/// The logits of the token after `tokens`, of which there is at least one. The decoder sees the
/// last `context` of them.
std::vector<double> next_logits(Net& decoder, std::span<const std::int64_t> tokens);

}  // namespace parajoule::nn
