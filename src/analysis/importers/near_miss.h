#pragma once

#include <string>
#include <string_view>

namespace parajoule::importers {

/// For the beginning of a file that a known tool wrote in a form that cannot be imported: the cause
/// and the remedy, to follow the file's name. Empty for other files.
std::string near_miss(std::string_view head);

}  // namespace parajoule::importers
