#pragma once

// The option --job-length of `report` and `runs compare`.

#include <optional>

#include "analysis/run/projection.h"
#include "apps/cli/commands.h"

namespace parajoule::cli {

void add_job_length(CLI::App& command, std::optional<run::JobLength>& length);

}  // namespace parajoule::cli
