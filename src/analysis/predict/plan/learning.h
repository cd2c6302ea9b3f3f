#pragma once

// How fast each method learns, from the scores of its pilot runs.

#include <expected>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "analysis/predict/plan/convergence.h"
#include "analysis/predict/plan/pilot.h"
#include "analysis/predict/plan/target.h"

namespace parajoule::plan {

/// What the plan aims at, and how far the pilot runs came.
struct Goal {
  Target target;
  Target compared;  ///< Batch sizes are compared at this score, which may be easier.
  /// Without a run that reached the target, or its samples, predictions end at `compared`.
  bool is_length_known = true;

  const Target& predicted() const { return is_length_known ? target : compared; }
  bool is_extended() const { return is_length_known && compared.value != target.value; }
};

struct Learning {
  Goal goal;
  std::map<std::string, Convergence> methods = {};  ///< Those that reached no score are missing.
  std::vector<std::string> remarks = {};            ///< They say whose scores were of no use.
};

/// `samples`, if given, is what the smallest batch size of the pilot runs needs for the target.
std::expected<Learning, Unknown> learning_of(const std::vector<const Pilot*>& pilots,
                                             const Target& target, std::optional<double> samples);

}  // namespace parajoule::plan
