#pragma once

// What the last evaluations of a run have found, as tables.

#include <string>
#include <vector>

#include "metering/store/summary.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// A line for each metric, without those of single variables.
std::string quality_text(const std::vector<store::Score>& scores, terminal::Look look);

/// A line for each variable of a forecast, beside what costs nothing: persistence and climatology.
/// Empty if the run forecast none.
std::string skill_text(const std::vector<store::Score>& scores, terminal::Look look);

}  // namespace parajoule::summary
