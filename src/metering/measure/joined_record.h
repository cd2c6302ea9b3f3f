#pragma once

// The records of a job's nodes, read as one without copying their rows.

#include <filesystem>
#include <span>
#include <vector>

#include "metering/store/reader.h"

namespace parajoule::measure {

/// Records of one start of a machine whose times overlap are of one node: their sources are put
/// together, and none counts twice. Moments of different machines are joined by their clocks of the
/// day. The reader's path is where a merge into `folder` would put the record. Throws Error{usage}
/// in one line for records that cannot be joined, and otherwise as `store::Reader`.
store::Reader join_records(std::span<const std::filesystem::path> files,
                           const std::filesystem::path& folder);

/// Opens a record, or the parts that stand for it (`store::runs_in`). Parts that cannot be read are
/// left out with a warning.
store::Reader open_record(const std::filesystem::path& file);

/// Returns the files that `open_record` reads.
std::vector<std::filesystem::path> files_of_record(const std::filesystem::path& file);

/// Adds settings to such a record, as `store::amend` does.
void add_settings(const std::filesystem::path& file, std::vector<store::Setting> settings);

}  // namespace parajoule::measure
