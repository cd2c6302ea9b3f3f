#pragma once

// What follows from the facts that `measure --torch` records about a program's model and libraries.

#include <optional>
#include <span>
#include <string_view>

#include "metering/measure/account.h"

namespace parajoule::metrics {

/// How the program would wait less for the network, in the terms of its own library.
std::string_view advice_on_network(std::span<const measure::TrainingRank> ranks);

/// The model FLOPs utilisation (MFU) of a language model, as in arXiv:2204.02311.
struct Utilisation {
  double flops_per_token = 0;  ///< 0: not known
  bool lacks_attention = false;
  double peak = 0;  ///< FLOP/s of a rank's device; 0: not known
  std::optional<double> share = {};
};

/// Nothing is known without tokens, or without all ranks of one training.
Utilisation utilisation_of(const measure::Account& account);

}  // namespace parajoule::metrics
