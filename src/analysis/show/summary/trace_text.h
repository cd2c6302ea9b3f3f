#pragma once

// What the terminal says about an imported trace. The run has a `trace` and a `training`.

#include <string>

#include "analysis/show/summary/measure_text.h"

namespace parajoule::summary {

/// The verdict with which `import` ends.
std::string trace_verdict_text(const run::Run& run, std::size_t columns);

/// The same with the evidence and the tables, for `runs show`.
std::string trace_text(const run::Run& run, const TextOptions& options);

}  // namespace parajoule::summary
