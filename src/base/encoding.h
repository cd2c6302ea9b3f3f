#pragma once

// Texts that people bring as UTF-8 with line feeds, whatever a shell or a spreadsheet saved them
// in.

#include <string>
#include <string_view>

namespace parajoule::base {

/// `bytes` without a byte order mark if they are UTF-8. Otherwise the text is written to `own`,
/// which the result then points into: UTF-16 in both orders, Windows-1252 for what is neither, and
/// line feeds where a text ends its lines with carriage returns alone. A text of UTF-8 with a few
/// broken bytes stays as it is.
std::string_view as_utf8(std::string_view bytes, std::string& own);

}  // namespace parajoule::base
