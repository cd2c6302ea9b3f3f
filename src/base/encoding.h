#pragma once

// Texts that people bring as UTF-8 with line feeds, whatever a shell or a spreadsheet saved them
// in.

#include <string>
#include <string_view>

namespace parajoule::base {

/// `bytes` as UTF-8 without a byte order mark. A text with such a mark is in the encoding that it
/// names; any other is UTF-8 or, if that is not valid, Windows-1252. Lines that all end with
/// carriage returns alone get line feeds. A text that had to change is written to `own`, which the
/// result then points into. Throws Error{environment} if iconv lacks the encoding.
std::string_view as_utf8(std::string_view bytes, std::string& own);

}  // namespace parajoule::base
