#pragma once

// From an experiment file and the command line to a rehearsal.

#include <optional>
#include <string>
#include <vector>

#include "analysis/simulate/experiment.h"

namespace parajoule::cli {

/// What a person asked for.
struct RehearsalRequest {
  std::string experiment;                   ///< a file
  std::string machine;                      ///< a file
  std::optional<std::string> profile = {};  ///< a file; none: the one that is called like the model
  std::vector<std::string> set = {};
  std::optional<int> ranks = {};
  std::optional<std::int64_t> steps = {};   ///< none: those of the experiment, or a few
  std::int64_t samples = 0;                 ///< in the whole training set; 0: not said
  std::optional<double> pass_seconds = {};  ///< measured: of one batch, forward and backward
  std::optional<double> load_seconds = {};  ///< measured: of one batch, by a rank's loader
  bool expand = false;                      ///< sums run their messages
};

/// Throws Error{usage} or Error{input} in one line.
simulate::Experiment rehearsal_of(const RehearsalRequest& request);

}  // namespace parajoule::cli
