#pragma once

// One rank of a run, in a process of its own.

#include <filesystem>
#include <optional>

#include "apps/cli/other_meters.h"
#include "runs/experiment/read.h"
#include "runs/launch/run_folder.h"

namespace parajoule::trainer {

struct RankOptions {
  experiment::Request request;
  launch::Begin begin = launch::Begin::resume_if_possible;
  /// cli::Chosen by the launcher, which also shows what this rank says. None: this rank was started
  /// by srun or the like, and speaks for itself.
  std::optional<std::filesystem::path> folder = {};
  std::string command = {};  ///< the command line, for the record
  cli::OtherMeters meters = {};
  std::optional<std::string> join = {};  ///< HOST:PORT of a run that is under way
};

/// Trains; gives the exit status. Prints or notes the first cause of a failure, and throws nothing.
int run_rank(const RankOptions& options);

/// What makes two starts of `experiment` the same run: all settings but those of the machine and of
/// what is written where.
launch::RunIdentity identity_of(const experiment::Experiment& experiment);

/// What all ranks of a run must have in common, a line each.
std::string common_settings(const experiment::Experiment& experiment);

}  // namespace parajoule::trainer
