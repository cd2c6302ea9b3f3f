#pragma once

// parajoule runs compare: is the second set of runs worse than the first?

#include <filesystem>
#include <string>

#include "apps/cli/commands.h"

namespace parajoule::cli {

/// The record that a person names, of the given or the usual folder. Prints which ones are passed
/// over because they cannot be read.
std::filesystem::path named_record(const std::string& records, const std::string& word);

void add_runs_compare(CLI::App& runs, Chosen& chosen);

}  // namespace parajoule::cli
