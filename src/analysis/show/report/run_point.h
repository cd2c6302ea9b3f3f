#pragma once

// A run as a row of a report.

#include <filesystem>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/report/terms.h"

namespace parajoule::report {

/// A page lists a record by its id and file.
std::string record_name(const std::string& id, const std::filesystem::path& file);
std::string record_name(const run::RunFacts& run);

/// The row has no energy, as a run may have one for each label. Its sums are those of `run.job`,
/// and its evaluations those of the last record.
Point point_of(const run::Run& run);

/// Returns `plain` with each of the job's energies; empty without any.
std::vector<Point> with_energies(const run::Run& run, const Point& plain);

}  // namespace parajoule::report
