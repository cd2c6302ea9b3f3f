#pragma once

// Which runs of other tools a folder of records has already.

#include <filesystem>
#include <string>
#include <unordered_map>
#include <vector>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// A record of an imported run.
struct KnownRun {
  std::filesystem::path file;
  std::string id;  ///< of the record
  std::string started_utc;
  std::string identity;      ///< fingerprint of the file and place in it
  std::string own;           ///< its tool's name for it; empty: it has none
  std::string content;       ///< as `content_of` gives it; empty: written by version 0.1.0
  std::string profile = {};  ///< whose energy reports take; empty: ours
};

/// When a run started; `store::unknown_start` if the file does not tell.
std::string start_of(const OldRun& run);

/// Reads the folder once, and each record at most once: those alone whose names are asked for.
class Known {
 public:
  explicit Known(const std::filesystem::path& folder);

  /// Looks at the records of runs of this name, unless it has.
  void read(const std::string& name);

  /// The record of this run: imported from the same file, or from one that has grown since. Null:
  /// there is none.
  const KnownRun* find(const OldRun& run, std::string_view format, const std::string& identity);

  void add(std::string_view format, KnownRun known);
  void forget(const std::filesystem::path& file);

 private:
  std::unordered_map<std::string, std::vector<std::filesystem::path>> unread_;  ///< by name
  std::unordered_multimap<std::string, KnownRun> runs_;                         ///< by what it is
};

/// Tells whether two records say the same of a run: its state, its start and what was read.
std::string content_of(const OldRun& run);

/// Whether somebody added a meter to the record that the file does not have.
bool has_more(const KnownRun& known);

}  // namespace parajoule::importers
