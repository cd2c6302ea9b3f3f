#pragma once

// Numbers and letters in text, whatever the locale is. A number has no blank or `+` before it.

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace parajoule::base {

/// Cuts the number at the front of `text` off and returns it. None, with `text` unchanged, if there
/// is no number that fits the type.
template <class Number>
std::optional<Number> take_number(std::string_view& text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc()) return {};
  text.remove_prefix(std::size_t(end - text.data()));
  return number;
}

/// The number at the front of `text`, whatever follows it.
template <class Number>
std::optional<Number> leading_number(std::string_view text) {
  return take_number<Number>(text);
}

/// The number that is all of `text`.
template <class Number>
std::optional<Number> parse_number(std::string_view text) {
  const std::optional<Number> number = take_number<Number>(text);
  return text.empty() ? number : std::nullopt;
}

/// `text` with `A` to `Z` in lower case.
inline std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& letter : lower)
    if (letter >= 'A' && letter <= 'Z') letter = char(letter - 'A' + 'a');
  return lower;
}

}  // namespace parajoule::base
