#pragma once

// Records for which there is no room where they belong.

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>

#include "metering/store/record.h"

namespace parajoule::store {

/// Tries one folder for temporary files after another, the last of them in memory. `keep` puts the
/// record into one and returns its path, or throws. Returns a line that says why and where. Throws
/// Error{environment} that says what keeps each of them from it.
std::string kept_elsewhere(
    std::string why,
    const std::function<std::filesystem::path(const std::filesystem::path&)>& keep);

/// `Record::finish`; a record that cannot be finished in its folder goes to one of those as a
/// whole. Returns a line that says so; none if nothing was wrong.
std::string finish_somewhere(Record& record, State state, std::string_view why);

}  // namespace parajoule::store
