#pragma once

#include <string>
#include <string_view>

namespace parajoule::base {

/// Without the blanks, tabs and line ends at both ends.
constexpr std::string_view trimmed(std::string_view text) {
  const auto is_blank = [](char sign) {
    return sign == ' ' || sign == '\t' || sign == '\r' || sign == '\n';
  };
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  if (text.empty()) return "";  // fmt 9 would hand a null pointer to memcpy
  while (is_blank(text.back())) text.remove_suffix(1);
  return text;
}

/// In one line: control characters as "\n", "\t" or "\x1b".
std::string escaped(std::string_view text);

/// `text` with a blank in place of each control character.
std::string without_controls(std::string_view text);

/// A message as one line without control characters, whatever it quotes, and with secrets masked.
std::string one_line(std::string_view text);

/// Words of an input, fit to be repeated in an error: `escaped`, as are bytes that are not UTF-8.
/// Of a longer text, the first `most` bytes with "..." behind them.
std::string shown(std::string_view text, std::size_t most = 60);

}  // namespace parajoule::base
