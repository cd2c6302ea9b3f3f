#include "runs/terminal/parse.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <string>

namespace parajoule::terminal {
namespace {

struct NamedUnit {
  std::string_view name;
  double seconds;
  double divisor = 1;  ///< because 0.001 is not exact
};
/// "m" means minutes, so they come before "ms".
constexpr std::array<NamedUnit, 5> named_units = {
    {{"days", 86400}, {"hours", 3600}, {"minutes", 60}, {"seconds", 1}, {"ms", 1, 1000}}};

/// `12:00:00` and `2-12:00:00`, as Slurm writes time limits. `12:00` may be hours or minutes.
std::optional<double> clock_seconds(std::string_view text) {
  constexpr std::array<std::pair<std::string_view, double>, 4> fields = {
      {{"-", 86400}, {":", 3600}, {":", 60}, {"", 1}}};
  double seconds = 0;
  for (const auto& [behind, unit] : fields) {
    if (behind == "-" && !text.contains('-')) continue;
    const auto number = number_and_rest<std::uint16_t>(text);
    if (!number || number->second.substr(0, 1) != behind) return {};
    if (unit < 3600 && number->first >= 60) return {};
    seconds += number->first * unit;
    text = number->second.substr(behind.size());
  }
  return seconds;
}

/// Removes the leading letters and blanks from `text`. Returns the letters in lower case.
std::string take_letters(std::string_view& text) {
  std::string letters;
  for (; !text.empty(); text.remove_prefix(1)) {
    const auto next = static_cast<unsigned char>(text.front());
    if (!std::isalpha(next) && !std::isspace(next)) break;
    if (std::isalpha(next)) letters += char(std::tolower(next));
  }
  return letters;
}

/// The text with a point for a decimal comma. `1,500` stays as it is: it may be 1500.
std::string with_decimal_point(std::string_view text) {
  std::string changed(text);
  const std::size_t comma = text.find(',');
  if (comma == 0 || comma == text.npos) return changed;
  const std::size_t end = std::min(text.find_first_not_of("0123456789", comma + 1), text.size());
  if (std::isdigit(static_cast<unsigned char>(text[comma - 1])) && end != comma + 4)
    changed[comma] = '.';
  return changed;
}

}  // namespace

std::optional<base::Seconds> parse_duration(std::string_view text, BareNumber bare) {
  const std::string plain = with_decimal_point(base::trimmed(text));
  text = plain;
  if (const auto clock = clock_seconds(text)) return base::Seconds(*clock);
  double seconds = 0;
  for (bool first = true; first || !text.empty(); first = false) {
    const auto number = number_and_rest<double>(text);
    if (!number) return {};
    text = number->second;
    const std::string name =
        bare == BareNumber::seconds && first && text.empty() ? "s" : take_letters(text);
    const auto unit = std::ranges::find_if(
        named_units, [&](const NamedUnit& one) { return one.name.starts_with(name); });
    if (name.empty() || unit == named_units.end()) return {};
    const double part = number->first / unit->divisor * unit->seconds;
    constexpr double longest = 1e11;  // thousands of years
    if (!(part >= 0 && part < longest)) return {};
    seconds += part;
  }
  return base::Seconds(seconds);
}

}  // namespace parajoule::terminal
