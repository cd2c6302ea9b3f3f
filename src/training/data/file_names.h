#pragma once

// What the name of a file among images says about it.

#include <string_view>

namespace parajoule::data {

/// Whether a part of `path` begins with a dot, or is what a file manager, an archiver or a file
/// server leaves behind: `__MACOSX`, `@eaDir` ...
bool is_hidden(std::string_view path);

/// Whether `name` ends as images do, in any letter case, also those of unsupported formats.
bool has_image_ending(std::string_view name);

}  // namespace parajoule::data
