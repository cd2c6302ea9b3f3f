#pragma once

// `runs list` for other programs. The members and columns are a promise: docs/totals.md.

#include <span>
#include <string>

#include "analysis/run/runs_total.h"
#include "metering/store/provenance.h"

namespace parajoule::summary {

struct RunsFields {
  std::span<const run::RunSum> runs;
  run::Conversions rates = {};  ///< for runs that have none
  store::Provenance provenance = store::Provenance::hidden;
};

/// `remarks` say what the list lacks.
std::string runs_json(const RunsFields& fields, std::span<const std::string> remarks);
/// A heading, and a row for each run.
std::string runs_csv(const RunsFields& fields);

std::string runs_total_json(const run::RunsTotal& total);
/// A heading, and a row for each group, so that a column can be added up. Without groups, the one
/// row is that of all runs.
std::string runs_total_csv(const run::RunsTotal& total);

}  // namespace parajoule::summary
