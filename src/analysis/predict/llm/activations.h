#pragma once

// The tensors that the forward pass keeps for the backward pass.

#include "analysis/predict/llm/parts.h"

namespace parajoule::llm {

/// A unit's bytes for one microbatch.
struct Activations {
  double kept = 0;
  double working = 0;    ///< more while its backward pass runs
  double offloaded = 0;  ///< in the host's memory
};

/// The head's are without the logits.
Units<Activations> activations_of(const Setup& setup);

/// PEFT's `prepare_model_for_kbit_training` turns the weights that are not quantised into float32.
bool has_float32_tables(const Setup& setup);

}  // namespace parajoule::llm
