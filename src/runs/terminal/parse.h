#pragma once

// Numbers and durations as a person types them.

#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "base/quantity.h"
#include "base/text.h"

namespace parajoule::terminal {

/// A number and what stands behind it.
template <class Number>
std::optional<std::pair<Number, std::string_view>> number_and_rest(std::string_view text) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc()) return {};
  return std::pair(number, base::trimmed(text.substr(std::size_t(rest - text.data()))));
}

/// What a number without a unit means.
enum class BareNumber { refused, seconds };

/// Parses `500ms`, `1,5 hours`, `1h30min` or Slurm's `2-12:00:00`; a unit may be any beginning of
/// its name. None if the text is not a duration, or is negative.
std::optional<base::Seconds> parse_duration(std::string_view text,
                                            BareNumber bare = BareNumber::refused);

}  // namespace parajoule::terminal
