#pragma once

// One record of those that the nodes of a job wrote each for itself.

#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::measure {

/// The setting with the ids that the merged records had, if these differ from that of the result.
inline constexpr std::string_view merged_from_key = "merged_from";

/// Writes the joined records (joined_record.h) as one into `folder`; they stay. Also throws
/// Error{environment} if the folder cannot be written. None if the folder has that record
/// already, unless it was merged from fewer nodes.
std::optional<std::filesystem::path> merge(std::span<const std::filesystem::path> files,
                                           const std::filesystem::path& folder);

}  // namespace parajoule::measure
