#pragma once

// The methods of each simulated cluster, in the order of their energy.

#include <optional>
#include <string>
#include <vector>

#include "analysis/show/report/simulated_run.h"

namespace parajoule::report {

/// The runs of a method at one learning rate. They differ in their seeds.
struct RateRuns {
  std::vector<const SimulatedRun*> runs = {};
  std::vector<Evaluation> reached = {};  ///< the first at the target, of each run that has one
  std::vector<double> lowest = {};       ///< error or loss, of each finished run
  int diverged = 0, failed = 0;          ///< These count as missing the target.

  bool always_reached() const { return reached.size() == runs.size(); }
  std::optional<Sample> to_target(double Evaluation::* number) const;
};

struct RankedMethod {
  std::string name;             ///< with the settings that tell it from others on its cluster
  std::vector<RateRuns> rates;  ///< The best of those with the most seeds comes first.

  const RateRuns& best() const { return rates.front(); }
  const SimulatedRun& first_run() const { return *best().runs.front(); }
};

/// Runs with the same machine, conditions, simulated model and data.
struct ClusterRanking {
  std::string name;
  bool has_trained;
  /// Trainings are ordered by their energy to the target, and those that missed it follow. Plain
  /// simulations are ordered by their energy per sample, and those that do not fit follow.
  std::vector<RankedMethod> methods = {};
  Target target = {};  ///< It is not set if no run has finished.
  std::string target_origin = {}, error_name = {};

  double Evaluation::* metric() const {
    return target.error ? &Evaluation::error : &Evaluation::loss;
  }
};

/// The target is `asked`, else the one that the cluster's runs share, else a tenth above the lowest
/// error that any configuration reached with all its seeds. The result points into `runs`.
std::vector<ClusterRanking> rank_methods(const std::vector<SimulatedRun>& runs,
                                         const Target& asked);

/// The predicted energy of a plain simulation's steps.
double joules_per_sample(const SimulatedRun& run);

}  // namespace parajoule::report
