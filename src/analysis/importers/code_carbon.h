#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// `emissions.csv` of CodeCarbon 2 and 3: a line a run, or several of one `run_id` as it goes on.
bool is_code_carbon(std::string_view head);
OldFile read_code_carbon(const Content& content);

}  // namespace parajoule::importers
