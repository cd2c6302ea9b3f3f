#pragma once

// All that a report takes from one job, which may have several records.

#include <filesystem>
#include <optional>
#include <vector>

#include "analysis/show/report/digest.h"
#include "analysis/show/report/profile.h"
#include "analysis/show/report/ranks.h"
#include "analysis/show/report/terms.h"

namespace parajoule::report {

/// The job has the name of its last record, and the devices and the batch of its first.
struct ReportedRun {
  run::Run last;            ///< with the whole job
  Point point;              ///< without an energy
  std::vector<Point> rows;  ///< the same with each of its energies
  RunDigest digest;
  std::vector<RunRanks> ranks;                  ///< one for each record, from the last to the first
  std::vector<Profiled> earlier_profiles = {};  ///< in the same order

  /// The power of all records, without the time between them.
  std::optional<Profiled> profile() const;
};

/// Throws as `run::load_job` does.
ReportedRun reported_run(const std::filesystem::path& file);

}  // namespace parajoule::report
