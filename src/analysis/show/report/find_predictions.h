#pragma once

// What a page of results shows beside its runs: what they, or their steps, were predicted to take.

#include "analysis/show/report/report_input.h"

namespace parajoule::report {

/// Looks through the records of `input`, once it has them all. What it cannot use is listed there;
/// a rehearsal that it uses is no longer.
void find_predictions(ReportInput& input);

}  // namespace parajoule::report
