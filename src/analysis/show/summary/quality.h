#pragma once

// What the last evaluations of a run have found, as tables.

#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// A line for each metric, without those of single variables.
std::string quality_text(const std::vector<run::Score>& scores, terminal::Look look);

/// The metrics of the validation set in one line, errors first; empty without any.
std::string quality_line(const std::vector<run::Score>& scores);

/// The last value of each of the first `most` scores, in one line; empty without any.
std::string last_scores_line(const run::Job& job, std::size_t most);

/// The RMSE of each variable over that of persistence, in one line; empty without a forecast.
std::string skill_line(const std::vector<run::Score>& scores);

/// A line for each variable of a forecast, beside what costs nothing: persistence and climatology.
/// Empty if the run forecast none.
std::string skill_text(const std::vector<run::Score>& scores, terminal::Look look);

}  // namespace parajoule::summary
