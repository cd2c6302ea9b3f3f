#pragma once

// Commands that list a catalog, or explain one entry of it.

#include <string>
#include <string_view>
#include <vector>

#include "apps/cli/commands.h"
#include "training/experiment/keys.h"

namespace parajoule::cli {

struct Listing {
  std::string command;
  std::string help;
  std::string key;  ///< of the experiment file that takes the names
  std::vector<experiment::Alternative> entries;
};

void add_listing(CLI::App& app, Chosen& chosen, const Listing& listing);

/// All entries, a line each.
std::string list_of(const std::vector<experiment::Alternative>& entries);

/// One entry with its options, as they stand in an experiment file.
std::string explained(const experiment::Alternative& entry, std::string_view key);

}  // namespace parajoule::cli
