#pragma once

// Equal tuning: every configuration tries the same values, and goes on with its best one.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "runs/study/program.h"

namespace parajoule::tuning {

struct Validation {
  double seconds;
  double value;
};

/// A simulated run's evaluations of `loss`, or of `top1_error` in percent. Each time includes what
/// it takes to end the run, such as averaging the replicas.
std::vector<Validation> validations(const run::Run& run, const std::string& metric);

struct Trial {
  std::string value;
  /// The last top-1 error, or else loss. It is infinite if the run diverged, and missing until the
  /// run has ended.
  std::optional<double> score = {};
  std::optional<double> seconds_to_target = {};  ///< if it reached the experiment's target
};

/// The trials among `runs` by their configuration, in the order of the study's values.
std::map<std::string, std::vector<Trial>> trials_of(const study::Study& study,
                                                    const std::vector<study::Run>& runs);

/// The value that reached the target first, or else has the lowest score; none until all have
/// ended.
std::optional<std::string> best_value(const std::vector<Trial>& trials);

/// The `program` of the points that the trials in the study's folder have chosen, and of all that
/// need no tuning.
study::Program tuned_program(const study::Study& study, const std::vector<study::Point>& points,
                             const std::vector<study::Examined>& examined);

}  // namespace parajoule::tuning
