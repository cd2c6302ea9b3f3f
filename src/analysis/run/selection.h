#pragma once

// The runs of a folder that `runs list` is asked for.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run_sum.h"

namespace parajoule::run {

/// A run must match each member that is given, and any text of a list exactly.
struct RunFilter {
  /// Seconds since 1970. The run began at `since` or later, and before `until`.
  std::optional<double> since = {}, until = {};
  std::vector<std::string> names = {}, users = {}, projects = {};

  bool needs_settings() const { return !users.empty() || !projects.empty(); }
  bool is_empty() const { return !since && !until && names.empty() && !needs_settings(); }
};

struct Selection {
  std::vector<RunSum> runs = {};             ///< newest first
  std::vector<std::string> unreadable = {};  ///< what is wrong with records that may match
  std::size_t runs_in_folder = 0;
  bool is_cut_short = false;  ///< Older runs may match too.
  /// Runs that were passed over only because their start, user or project is unknown.
  std::size_t unknown_matches = 0;

  std::size_t records() const { return runs.size() + unreadable.size(); }
};

/// Returns all runs that match, or the `newest` few. It opens no record whose file's name rules it
/// out. Throws Error{environment} if the folder cannot be read.
Selection select_runs(const std::filesystem::path& folder, const RunFilter& filter,
                      std::optional<std::size_t> newest, SumDetail detail);

}  // namespace parajoule::run
