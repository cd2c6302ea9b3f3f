#pragma once

// The memory of GPUs, below the table of all runs.

#include <map>
#include <string>
#include <vector>

#include "analysis/report/page.h"

namespace parajoule::report {

/// Adds a table of the `points` that have a peak. `peak_bytes` has that of each run's fullest GPU,
/// by the run's name in `Point::behind`.
void add_gpu_memory(const std::vector<Point>& points,
                    const std::map<std::string, double>& peak_bytes, Pages& pages);

}  // namespace parajoule::report
