#pragma once

#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run.h"

namespace parajoule::report {

/// A run under `--save-energy`.
struct SavedRun {
  struct Window {
    bool lowered;
    double end_seconds, step_seconds, measured_watts;
    std::vector<double> limits = {};  ///< watts of each GPU; at least one
  };
  std::string id, name;
  std::string saved, slowdown, host;  ///< as in its summary
  std::string stopped = {};           ///< why the limits were restored early
  std::vector<Window> windows = {};
  bool is_undecided = false;
};

/// There is none unless the run had `--save-energy`.
std::optional<SavedRun> saved_run(const run::Run& run);

}  // namespace parajoule::report
