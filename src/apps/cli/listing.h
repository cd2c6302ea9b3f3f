#pragma once

// Commands that list a catalog, or explain one entry of it.

#include <string>
#include <string_view>
#include <vector>

#include "apps/cli/commands.h"
#include "runs/experiment/vocabulary.h"

namespace parajoule::cli {

/// All entries, a line each.
std::string list_of(const std::vector<experiment::Alternative>& entries);

/// One entry with its options, as they stand in an experiment file.
std::string explained(const experiment::Alternative& entry, std::string_view key);

}  // namespace parajoule::cli
