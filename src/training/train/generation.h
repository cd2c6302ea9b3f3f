#pragma once

// A trained decoder continues a prompt.

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "training/train/inference.h"

namespace parajoule::train {

struct Sampling {
  std::string prompt;  ///< text; for a model of `tokens`, their numbers with blanks or commas
  std::int64_t tokens = 0;
  double temperature = 1;  ///< divides the logits; 0 takes the most probable token
  std::uint64_t seed = 0;
};

struct Generated {
  bool bytes = false;                ///< whether the tokens are those of a text
  std::vector<std::int64_t> tokens;  ///< begin with the prompt
};

/// Throws Error{usage} if the experiment's model is not a language model.
void need_decoder(const experiment::Experiment& experiment);

/// `drawn_from` gets the logits of each new token. No data set is opened. Throws Error{usage} if
/// the weights are of another model or the prompt does not suit them.
Generated generate(const Inference& inference, const Sampling& sampling,
                   const std::function<void(std::span<const double>)>& drawn_from);

}  // namespace parajoule::train
