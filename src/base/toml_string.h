#pragma once

// Strings as they are written in a TOML file, with quotes and escapes.

#include <string>

namespace parajoule::base {

/// The result is one line, so it can also be a key.
std::string toml_string(const std::string& text);

/// The result keeps the line breaks, for prose that people read in the file.
std::string toml_multiline_string(const std::string& text);

}  // namespace parajoule::base
