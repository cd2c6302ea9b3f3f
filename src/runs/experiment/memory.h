#pragma once

// The estimate of a rank's memory, for training and for simulations. All results are bytes.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>

#include "parallel/methods/activation_memory.h"
#include "parallel/methods/compression/compressor.h"
#include "runs/experiment/experiment.h"

namespace parajoule::experiment {

/// What a rank needs on its device, beside the program and the data.
struct MemoryNeed {
  double weights = 0;  ///< with their gradients
  double buffers = 0;  ///< for gathered blocks, and for the weights to evaluate
  double optimizer = 0;
  // The others are estimates, on which no refusal may rest.
  double spares = 0;
  double gathered = 0;  ///< outputs of linear layers that ranks compute together in training
  double rescue = 0;
  double activations = 0;
  double evaluation = 0;   ///< These activations reuse the memory of those of training.
  double workspace = 0;    ///< of convolutions
  double temporaries = 0;  ///< of a compression; they reuse that memory too

  MemoryNeed certain() const { return {weights, buffers, optimizer}; }
  double of_method() const { return buffers + spares + gathered; }
  double transient() const { return std::max({activations, evaluation, temporaries}); }
  double total() const {
    return weights + of_method() + optimizer + rescue + transient() + workspace;
  }
};

/// What the estimate needs to know beside the method.
struct MemoryInput {
  bool gpu = false, elastic = false;
  double bytes_per_weight = 0, bytes_per_activation = 0;
  double optimizer_elements = 0;  ///< for this rank's shard
  methods::Footprint sample = {};
  std::int64_t local_batch_size = 0, evaluation_batch_size = 0;
  double validation_samples = std::numeric_limits<double>::infinity();
  /// A simulation counts the method's vectors; without one, its traits say how many it has.
  std::optional<double> spare_bytes = {};
  int group_size = 1;  ///< The ranks of a group divide the vectors that the traits state.
  methods::CompressionMemory compression = {};
};

MemoryNeed memory_need(const MemoryInput& input, const layout::Layout& model,
                       const methods::Traits& traits, const methods::Holding& held,
                       const methods::Placement& at);

/// The elements that an optimizer keeps for these parameters.
double optimizer_elements(const Choice& optimizer, const layout::Layout& parameters);

/// Only with `autocast`, as on GPUs, do 16-bit products also keep their activations in 16 bits.
double bytes_per_activation(std::string_view precision, bool autocast);

}  // namespace parajoule::experiment
