#pragma once

// The table of `runs list --total`.

#include <string>

#include "analysis/run/runs_total.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// One line for each group and label, then those of all runs, then the remarks.
std::string runs_total_text(const run::RunsTotal& total, terminal::Look look, std::size_t columns);

}  // namespace parajoule::summary
