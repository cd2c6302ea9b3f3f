#pragma once

// The fields of a run for other programs: all of them as JSON, and a selection for
// each device as CSV. Their form is a promise: docs/measure.schema.json.

#include <string>

#include "analysis/run/run.h"
#include "analysis/show/summary/measure_text.h"
#include "metering/store/provenance.h"

namespace parajoule::exports {

/// One JSON object, indented, with a newline at its end. What is not a number is null.
std::string run_json(const run::Run& run, store::Provenance provenance = store::Provenance::hidden);

/// The names of the columns, ended by a line feed.
std::string measure_csv_head();

/// One row for each source of energy or power. Quoted by RFC 4180; what is not a number is empty.
std::string measure_csv_rows(const run::Run& run);

}  // namespace parajoule::exports
