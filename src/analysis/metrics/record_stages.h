#pragma once

// What a record says about each stage of its pipeline.

#include "analysis/metrics/run_series.h"
#include "analysis/report/stages.h"

namespace parajoule::metrics {

/// Empty unless the record is of a training with several stages, and has phases.
report::RunStages stage_uses_in(const store::Reader& record, const RunWithSeries& read);

}  // namespace parajoule::metrics
