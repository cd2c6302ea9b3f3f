#pragma once

// A job of several attempts, as text.

#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/summary/training.h"

namespace parajoule::summary {

/// Returns the cost or the emissions of all attempts.
std::string job_amount_text(const run::Job& job, run::Job::Factor factor, const char* unit);

// These two are empty for a single attempt.

/// The number of attempts; and if they have several records, their time, energy, work and speed.
std::vector<NamedLine> attempt_lines(const run::Run& run);

std::string attempts_table(const run::Run& run, terminal::Look look, std::size_t columns);

/// Returns a table of the records of a resumed training and their sum; empty for other runs.
std::string starts_table(const run::Job& job, terminal::Look look);

}  // namespace parajoule::summary
