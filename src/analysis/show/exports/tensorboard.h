#pragma once

// The curves of a run over its steps, for TensorBoard (docs/record.md).

#include <filesystem>
#include <optional>
#include <string>

#include "metering/store/reader.h"

namespace parajoule::exports {

struct Exported {
  std::filesystem::path folder;
  std::optional<std::string> missing;  ///< the earlier start whose record cannot be read
};

/// Writes an event file for the record, and one for each earlier start that it resumed, into a
/// folder of this run in `logs`. Throws Error{usage} if none of them has steps, and
/// Error{environment} if a file cannot be written.
Exported write_tensorboard(const store::Reader& record, const std::filesystem::path& logs);

}  // namespace parajoule::exports
