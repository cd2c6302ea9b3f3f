#pragma once

// What `--save-energy` has proved, in the words that summaries and reports share.

#include <string>

#include "analysis/run/run.h"
#include "metering/saver/record.h"

namespace parajoule::run {

std::string saved_text(const saver::Proof& proof);
/// These three are empty if nothing is known.
std::string power_limits_text(const saver::Proof& proof);
std::string slowdown_text(const saver::Proof& proof);
std::string modelled_saving_text(const saver::Proof& proof);

/// Empty unless rounds are damaged.
std::string damaged_rounds_text(const saver::Proof& proof);

/// None for a run without the option.
std::optional<saver::Proof> saving_proof(const Run& run);

}  // namespace parajoule::run
