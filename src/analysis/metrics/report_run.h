#pragma once

// All that a report takes from one run, whose generations may be in several records.

#include <optional>
#include <vector>

#include "analysis/metrics/run_account.h"
#include "analysis/report/point.h"
#include "analysis/report/ranks.h"
#include "analysis/report/uses.h"

namespace parajoule::metrics {

struct ReportedRun {
  report::Point point;              ///< without an energy
  std::vector<report::Point> rows;  ///< the same with each of its energies
  std::optional<report::RunUses> uses;
  std::vector<report::RunRanks> ranks;  ///< one for each generation
};

ReportedRun reported_run(const store::Reader& record, const RunWithSeries& read);

/// Adds the generation before those that `run` has. The run keeps the name of its last record, and
/// gets the configuration of its first.
void prepend_generation(const store::Reader& record, ReportedRun& run);

}  // namespace parajoule::metrics
