#pragma once

// What the name of a file among images says about it.

#include <string_view>

namespace parajoule::data {

/// Whether `name` ends as images do, in any letter case, also those of unsupported formats.
bool has_image_ending(std::string_view name);

}  // namespace parajoule::data
