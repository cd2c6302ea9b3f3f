#pragma once

// The curves of a run over its steps, for TensorBoard (docs/record.md).

#include <filesystem>
#include <string>

#include "metering/store/reader.h"

namespace parajoule::summary {

/// Writes an event file into `folder` for the record, and one for each earlier start that it
/// resumed. Gives a line about what is missing, or nothing. Throws Error{usage} if none of them has
/// steps, and Error{environment} if a file cannot be written.
std::string write_tensorboard(const store::Reader& record, const std::filesystem::path& folder);

}  // namespace parajoule::summary
