#pragma once

// Commands that list a catalog, or explain one entry of it.

#include <string>
#include <string_view>
#include <vector>

#include "runs/experiment/vocabulary.h"

namespace parajoule::cli {

/// What `parajoule COMMAND [NAME]` prints of the choice `key`.
std::string listed(std::string_view command, std::string_view key, const std::string& name);

/// All entries, a line each.
std::string list_of(const std::vector<experiment::Alternative>& entries);

/// One entry with its options, as they stand in an experiment file.
std::string explained(const experiment::Alternative& entry, std::string_view key);

}  // namespace parajoule::cli
