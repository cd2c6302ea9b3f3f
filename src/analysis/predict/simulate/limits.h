#pragma once

// How far a training scales, by the rules of Zou et al. (planners/zou.h).

#include <optional>
#include <string>

#include "analysis/predict/simulate/rehearsal.h"

namespace parajoule::simulate {

struct Limits {
  double largest_batch = 0;  ///< of a rank
  double computing = 1;      ///< the share of the passes in a step
  double efficiency = 1;     ///< of the simulated ranks, by the lemma
  double wanted_efficiency = 1;
  /// One rank exchanges nothing, so it tells neither of these.
  std::optional<double> devices = {}, servers = {};
};

Limits limits_of(const Rehearsal& rehearsal, const Outcome& outcome, double wanted_efficiency);

/// A sentence in each line.
std::string limits_text(const Limits& limits);

}  // namespace parajoule::simulate
