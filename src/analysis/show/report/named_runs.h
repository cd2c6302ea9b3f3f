#pragma once

// Where runs are compared, a name means its repeats.

#include <filesystem>
#include <string>

#include "analysis/show/report/report_input.h"

namespace parajoule::report {

/// Adds `latest`, which `word` has found. If that is its name and it has finished or was stopped,
/// this also adds the earlier runs of the name with the same command, code and ending, and lists
/// the others as left out.
void add_named_runs(const std::filesystem::path& latest, const std::string& word,
                    ReportInput& input);

}  // namespace parajoule::report
