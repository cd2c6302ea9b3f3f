#include "runs/terminal/parse.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <span>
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
    if (behind == "-" && text.find('-') == text.npos) continue;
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

}  // namespace

std::optional<base::Seconds> parse_duration(std::string_view text, DurationUnits units) {
  const bool brief = units == DurationUnits::milliseconds_to_minutes;
  const auto allowed = brief ? std::span(named_units).last(3) : std::span(named_units).first(4);
  text = base::trimmed(text);
  if (const auto clock = clock_seconds(text); clock && !brief) return base::Seconds(*clock);
  double seconds = 0;
  for (bool first = true; first || !text.empty(); first = false) {
    const auto number = number_and_rest<double>(text);
    if (!number) return {};
    text = number->second;
    const std::string name = brief && first && text.empty() ? "s" : take_letters(text);
    const auto unit = std::ranges::find_if(
        allowed, [&](const NamedUnit& one) { return one.name.starts_with(name); });
    if (name.empty() || unit == allowed.end()) return {};
    const double count = number->first / unit->divisor;
    if (!(count >= 0 && count < 1e6)) return {};
    seconds += count * unit->seconds;
  }
  return base::Seconds(seconds);
}

}  // namespace parajoule::terminal
