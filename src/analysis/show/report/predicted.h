#pragma once

// What was predicted of runs, and what came of it.

#include <optional>
#include <string>
#include <vector>

#include "analysis/show/report/terms.h"

namespace parajoule::report {

struct Predicted {
  double value;
  double low;  ///< of the 95 % interval
  double high;
  double measured;
  double difference_percent;  ///< of the prediction from what was measured
  bool held;                  ///< the interval
};

/// A run that was planned, and then made.
struct PlannedRun {
  RunName run;
  Predicted minutes;
  std::optional<Predicted> kwh = {};  ///< none: the record has no energy to compare it with
};

/// A step of a run that was rehearsed too.
struct RehearsedStep {
  RunName run;
  std::string machine;  ///< that the rehearsal simulated
  double simulated;     ///< seconds
  double measured;
  double difference_percent;
};

struct Predictions {
  std::vector<PlannedRun> runs = {};
  std::vector<RehearsedStep> steps = {};
};

}  // namespace parajoule::report
