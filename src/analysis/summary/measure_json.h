#pragma once

// The numbers of a measured command for other programs. Their form is a promise:
// docs/measure.schema.json.

#include <filesystem>
#include <string>

#include "analysis/summary/measure_text.h"
#include "metering/measure/account.h"

namespace parajoule::summary {

/// One JSON object, indented, with a newline at its end. What is not a number is null.
std::string measure_json(const measure::Account& account, const Conversions& conversions,
                         const std::filesystem::path& record);

}  // namespace parajoule::summary
