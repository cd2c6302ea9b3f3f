#pragma once

// The forward and backward pass of each unit on one microbatch, by kind of operator.

#include "analysis/predict/llm/cluster.h"
#include "analysis/predict/llm/parts.h"

namespace parajoule::llm {

/// Times are seconds on one GPU.
struct Work {
  double products = 0, attention = 0, memory_bound = 0;
  Transfer tensor_parallel = {};
  double launches = 0;  ///< The GPU waits so long for the CPU to launch its kernels.
  Transfer context_parallel = {}, expert_parallel = {};

  Transfer transfers() const { return tensor_parallel + context_parallel + expert_parallel; }
  double seconds() const {
    return products + attention + memory_bound + transfers().seconds + launches;
  }
  Work operator+(const Work& other) const {
    return {products + other.products,
            attention + other.attention,
            memory_bound + other.memory_bound,
            tensor_parallel + other.tensor_parallel,
            launches + other.launches,
            context_parallel + other.context_parallel,
            expert_parallel + other.expert_parallel};
  }
  friend Work operator*(double times, const Work& one) {
    return {times * one.products,        times * one.attention, times * one.memory_bound,
            times * one.tensor_parallel, times * one.launches,  times * one.context_parallel,
            times * one.expert_parallel};
  }
};

/// The backward pass includes what is recomputed.
struct Passes {
  Units<Work> forward, backward;
};
Passes passes_of(const Setup& setup, const Cluster& cluster);

/// The operations that training needs for a token, as PaLM counts them (arXiv:2204.02311): without
/// recomputation, and with the masked half of attention.
double flops_per_token(const Model& model, const Training& training);

}  // namespace parajoule::llm
