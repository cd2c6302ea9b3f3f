#pragma once

// What `--save-energy` has proved, in the words that summaries and reports share.

#include <string>

#include "analysis/report/saved_run.h"
#include "metering/measure/saving_record.h"

namespace parajoule::metrics {

std::string saved_text(const measure::Proof& proof);
/// These three are empty if nothing is known.
std::string power_limits_text(const measure::Proof& proof);
std::string slowdown_text(const measure::Proof& proof);
std::string modelled_saving_text(const measure::Proof& proof);

report::SavedRun saved_run(const store::Reader& record, const measure::Proof& proof);

}  // namespace parajoule::metrics
