#pragma once

// What a page of results shows beside its runs: what they, or their steps, were predicted to take.

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "analysis/metrics/report_input.h"

namespace parajoule::plan {

/// Looks through the records of `input`, once it has them all. What it cannot use is listed there;
/// a rehearsal that it uses is no longer.
void add_predictions(metrics::ReportInput& input);

}  // namespace parajoule::plan
