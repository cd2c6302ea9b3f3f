#pragma once

// GPT-2 (Radford et al. 2019, "Language Models are Unsupervised Multitask Learners"): a decoder
// with learned positions, normalisation before attention and MLP, and the embedding as its last
// layer. Parameters have the published names, but matrices are (outputs, inputs).

#include <cstdint>
#include <span>
#include <vector>

#include "training/nn/net.h"

namespace parajoule::nn {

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
