#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// The log of a ZeusMonitor: a line for each window, `start_time,window_name,elapsed_time` and the
/// joules of each GPU. Windows become phases; those within another are told, and counted once.
bool is_zeus(std::string_view head);
OldFile read_zeus(const Content& content);

}  // namespace parajoule::importers
