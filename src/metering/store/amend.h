#pragma once

// Adds to a record after its run has ended: what was told of it, what another meter kept.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "metering/store/rows.h"

namespace parajoule::store {

struct Amendment {
  std::vector<Setting> settings = {};  ///< one that is there already is replaced
  std::vector<Source> sources = {};
  std::vector<Reading> readings = {};
  std::vector<Note> notes = {};
  std::string run_sum = {};  ///< data for the table of that name, or empty
};

/// All of it or nothing. Throws Error{usage} if the run is still going on, Error{input} if the file
/// is no record, Error{environment} if it cannot be written.
void amend(const std::filesystem::path& file, const Amendment& amendment);

/// Returns the data of the table `run_sum`, unless any program has changed the record since. Like
/// `peek_run`, it takes no locks, and gives none if it fails.
std::optional<std::string> read_run_sum(const std::filesystem::path& file);

}  // namespace parajoule::store
