#pragma once

#include <cstddef>
#include <filesystem>
#include <string>

#include "analysis/show/summary/energy_text.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// The summary of the record `file`, with the command that shows it again; that of a command in as
/// many `columns` and 100 at most, others in 100. Throws Error{input} as `run::load_job` does.
std::string run_text(const std::filesystem::path& file, terminal::Look look,
                     std::size_t columns = most_columns);

}  // namespace parajoule::summary
