#pragma once

// What a report keeps of each run on a simulated machine, including those that failed.

#include <map>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/report/terms.h"

namespace parajoule::report {

struct SimulatedRun {
  using Settings = std::map<std::string, std::string>;

  std::string id;
  run::Simulation simulation;
  Settings settings = {};      ///< those that repeats share, apart from the cluster's
  std::string case_name = {};  ///< in its study, if any
  std::string seed = {};
  store::Standing standing = store::Standing::done;
  bool has_diverged = false;
  bool is_resumed = false;  ///< Its curve lacks the time and energy of its earlier starts.
  std::vector<Evaluation> curve = {};
  std::string error_name = {};  ///< with its unit
  Target target = {};           ///< at which it was to stop
  /// The time and energy for which the cluster waited at the beginning of its passes over the data.
  run::Cost loader_starts = {};

  std::string setting(const std::string& key) const {
    return settings.contains(key) ? settings.at(key) : "";
  }
};

/// `run` must be simulated. `settings` are those that a user could have set otherwise.
SimulatedRun simulated_run(const run::Run& run, SimulatedRun::Settings settings);

/// One sentence that says what is simulated in these runs, and what is real.
std::string basis_text(const std::vector<SimulatedRun>& runs);

}  // namespace parajoule::report
