#pragma once

// Whole reads and writes of file descriptors, which signals do not cut short.

#include <string>
#include <string_view>

namespace parajoule::base {

/// Writes all of `text` to the file descriptor `file`; false, with `errno` set, if it cannot.
bool write_all(int file, std::string_view text);

/// Reads until the end of the file or an error.
std::string read_all(int file);

}  // namespace parajoule::base
