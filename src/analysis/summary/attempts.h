#pragma once

// A job of several attempts, as text.

#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/summary/training.h"

namespace parajoule::summary {

/// Returns the cost or the emissions of all attempts. One without the `factor` takes the last
/// one's.
std::string job_amount_text(const run::Job& job, std::optional<double> run::Conversions::*factor,
                            const char* unit);

// These two are empty for a single attempt.

/// The number of attempts; and if they have several records, their time, energy, work and speed.
std::vector<NamedLine> attempt_lines(const run::Run& run);

std::string attempts_table(const run::Run& run, terminal::Look look, std::size_t columns);

}  // namespace parajoule::summary
