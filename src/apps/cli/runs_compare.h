#pragma once

// Two sets of runs against each other, for people and for scripts.

#include <filesystem>
#include <string>
#include <vector>

namespace parajoule::cli {

/// The record that a person names, of the given or the usual folder. Prints which ones are passed
/// over because they cannot be read.
std::filesystem::path named_record(const std::string& records, const std::string& word);

enum class For { people, programs };

/// Prints what differs, with intervals, then a line on each limit. Either side is a record, an id,
/// a folder of records or a CSV of runs. Gives 0 if no limit is passed, 1 if one surely is, 7 if it
/// cannot be told; where no limit is set, of more energy. Throws Error{usage, input} for what is
/// none of those.
int compare_runs(const std::string& records, const std::vector<std::string>& sides,
                 const std::vector<std::string>& limits, For reader = For::people);

}  // namespace parajoule::cli
