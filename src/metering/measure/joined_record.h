#pragma once

// The records of a job's nodes, read as one without copying their rows.

#include <filesystem>
#include <span>
#include <vector>

#include "metering/measure/lineup.h"
#include "metering/store/reader.h"

namespace parajoule::measure {

/// The records are placed by `line_up`. The sources of those that are one node are put together,
/// and none counts twice. The reader's path is where a merge into `folder` would put the record.
/// Throws Error{usage} in one line for records that cannot be joined, and otherwise as
/// `store::Reader`.
store::Reader join_records(std::span<const std::filesystem::path> files,
                           const std::filesystem::path& folder);

/// Joins some of a run's parts. `lineup` has their placements, and the outcome of the whole run.
store::Reader join_some(const std::filesystem::path& record,
                        std::span<const std::filesystem::path> parts, Lineup lineup);

/// Returns the parts that stand for a record: those of one that does not exist (`store::runs_in`),
/// or of one that was merged before the last of them arrived. Otherwise there are none.
std::vector<std::filesystem::path> parts_to_read(const std::filesystem::path& record);

/// Parts that cannot be read, or are `foreign_parts`, are left out with a warning.
store::Reader open_parts(const std::filesystem::path& record,
                         std::span<const std::filesystem::path> parts);

/// Opens a record, or its `parts_to_read` as `open_parts` does.
store::Reader open_record(const std::filesystem::path& file);

/// Returns the number of files from which a record was merged; none for any other record.
std::optional<std::size_t> merged_parts_of(const store::Reader& record);

/// Adds settings to such a record, and its sum if there is one, as `store::amend` does.
void add_settings(const std::filesystem::path& file, std::vector<store::Setting> settings,
                  std::string run_sum = {});

}  // namespace parajoule::measure
