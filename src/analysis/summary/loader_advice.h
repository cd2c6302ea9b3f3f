#pragma once

// How many cores would feed a GPU that waits for data.

#include <string>

#include "metering/store/reader.h"
#include "metering/store/summary.h"

namespace parajoule::summary {

/// The advice for the rank whose GPU waits most. It is empty if none waits for 5 % of its steps.
std::string loader_advice(const store::Reader& record, const store::Summary& summary);

}  // namespace parajoule::summary
