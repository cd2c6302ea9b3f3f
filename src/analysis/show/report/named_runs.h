#pragma once

// Where runs are compared, a name means its repeats.

#include <filesystem>
#include <string>

#include "analysis/show/report/report_input.h"

namespace parajoule::report {

/// Adds `latest`, which `word` has found. If that is its name, this also adds the earlier runs of
/// the name that had the same command and code, and finished or were stopped like it. It lists the
/// others as left out.
void add_named_runs(const std::filesystem::path& latest, const std::string& word,
                    ReportInput& input);

}  // namespace parajoule::report
