#pragma once

// The staleness in a record, for reports.

#include <optional>

#include "analysis/report/staleness.h"
#include "metering/store/reader.h"

namespace parajoule::metrics {

/// From the settings `staleness.R.*`; none if it has no such setting.
std::optional<report::RunStaleness> staleness_in(const store::Reader& record);

}  // namespace parajoule::metrics
