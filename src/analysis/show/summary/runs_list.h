#pragma once

#include <cstddef>
#include <filesystem>
#include <span>
#include <string>

#include "runs/terminal/table.h"

namespace parajoule::summary {

/// One line a run, in the order given, in as many `columns` and 100 at most; then what could not be
/// read, each with the reason.
std::string list_text(std::span<const std::filesystem::path> records, terminal::Look look,
                      std::size_t columns);

}  // namespace parajoule::summary
