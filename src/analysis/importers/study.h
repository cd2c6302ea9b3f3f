#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// A CSV with the columns of published/resnet50_a100_runs.csv (docs/report.md). A run for each row,
/// which may be the mean of several: then its deviations are in the settings.
OldFile read_study(const Content& content);

}  // namespace parajoule::importers
