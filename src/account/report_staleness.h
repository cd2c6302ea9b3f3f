#pragma once

// The staleness in a record, for reports.

#include <optional>

#include "report/staleness.h"
#include "store/reader.h"

namespace parajoule::account {

/// From the settings `staleness.R.*`; none if it has no such setting.
std::optional<report::RunStaleness> staleness_in(const store::Reader& record);

}  // namespace parajoule::account
