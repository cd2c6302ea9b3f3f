#pragma once

// What `--save-energy` has proved, in the words that summaries and reports share.

#include <string>

#include "analysis/report/saved_run.h"
#include "metering/measure/saving_record.h"

namespace parajoule::metrics {

std::string saved_text(const measure::Proof& proof);
/// These two are empty if nothing is known.
std::string slowdown_text(const measure::Proof& proof);
std::string modelled_saving_text(const measure::Proof& proof);

report::SavedRun saved_run(const store::Run& run, const measure::Proof& proof);

}  // namespace parajoule::metrics
