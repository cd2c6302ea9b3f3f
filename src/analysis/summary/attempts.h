#pragma once

// A job of several attempts, as text. All of it is empty for a single attempt.

#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/summary/training.h"

namespace parajoule::summary {

/// The number of attempts; and if they have several records, their time, energy, work and speed.
std::vector<NamedLine> attempt_lines(const run::Run& run);

std::string attempts_table(const run::Run& run, terminal::Look look, std::size_t columns);

}  // namespace parajoule::summary
