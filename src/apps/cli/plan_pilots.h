#pragma once

// The pilot runs that `parajoule plan` makes itself: a small study of its own.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "runs/study/study.h"

namespace parajoule::cli {

struct PilotRuns {
  std::vector<std::int64_t> batches = {};  ///< local ones; empty: that of the experiment and less
  std::vector<std::string> methods = {};   ///< empty: that of the experiment
  base::Seconds each{120};
  int repeats = 1;
  bool several_nodes = false;           ///< the run that is planned may have more than one
  bool here = false;                    ///< even if the study has a table [slurm]
  std::vector<std::string> again = {};  ///< the command, as a job is to start it
};

/// The experiment as a study: itself, or the one that a study file names.
study::Study study_around(const std::string& file);

/// What its runs vary.
std::string experiment_of(const study::Study& study);

/// Where the pilot runs of a study are kept.
std::filesystem::path pilots_folder(const study::Study& study);

/// Makes those that are not done, here or as one job; they go on where they were interrupted. Gives
/// the status to end with if they are not done then; usually none.
std::optional<int> run_pilots(const study::Study& study, const PilotRuns& wanted);

}  // namespace parajoule::cli
