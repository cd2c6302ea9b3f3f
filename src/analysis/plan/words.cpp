#include "analysis/plan/words.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/text.h"

namespace parajoule::plan {
namespace {

constexpr std::int64_t most_counted = 1'000'000'000;

base::Error refused(std::string_view option, std::string_view text, std::string_view expected) {
  return {base::Fault::usage, fmt::format("{} {}: {}", option, base::shown(text), expected)};
}

/// A number and what stands behind it.
template <class Number>
std::optional<std::pair<Number, std::string_view>> number_and_rest(std::string_view text) {
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc()) return {};
  return std::pair(number, base::trimmed(text.substr(std::size_t(rest - text.data()))));
}

std::int64_t count_in(std::string_view option, std::string_view text) {
  const auto number = number_and_rest<std::int64_t>(base::trimmed(text));
  if (!number || !number->second.empty() || number->first < 1 || number->first > most_counted)
    throw refused(option, text, "must be whole numbers from 1 on, such as 1..64 or 1,3,6");
  return number->first;
}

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

template <class Take>
void each_part(std::string_view text, const Take& take) {
  while (true) {
    const std::size_t comma = text.find(',');
    take(text.substr(0, comma));
    if (comma == text.npos) return;
    text.remove_prefix(comma + 1);
  }
}

/// Each once, the smallest first.
template <class Number>
std::vector<Number> sorted(std::vector<Number> all) {
  std::ranges::sort(all);
  const auto twice = std::ranges::unique(all);
  all.erase(twice.begin(), twice.end());
  return all;
}

}  // namespace

base::Seconds time_in(std::string_view option, std::string_view text) {
  struct Unit {
    std::string_view name;  ///< or any beginning of it
    double seconds;
  };
  constexpr std::array<Unit, 4> units = {
      {{"seconds", 1}, {"minutes", 60}, {"hours", 3600}, {"days", 86400}}};
  double seconds = 0;
  std::string_view rest = base::trimmed(text);
  if (const double clock = clock_seconds(rest).value_or(0); clock > 0) return base::Seconds(clock);
  while (const auto number = number_and_rest<double>(rest)) {
    const std::string_view name =
        number->second.substr(0, number->second.find_first_of("0123456789 "));
    const auto unit =
        std::ranges::find_if(units, [&](const Unit& one) { return one.name.starts_with(name); });
    if (name.empty() || unit == units.end() || !(number->first >= 0 && number->first < 1e6)) break;
    seconds += number->first * unit->seconds;
    rest = base::trimmed(number->second.substr(name.size()));
  }
  if (rest.empty() && seconds > 0) return base::Seconds(seconds);
  throw refused(option, text, "must be a time with its unit, such as 90min, 12h or 2d");
}

std::vector<std::int64_t> counts_in(std::string_view option, std::string_view text) {
  std::vector<std::int64_t> counts;
  const std::size_t dots = text.find("..");
  if (dots == text.npos) {
    each_part(text, [&](std::string_view part) { counts.push_back(count_in(option, part)); });
    return sorted(std::move(counts));
  }
  const std::int64_t first = count_in(option, text.substr(0, dots)),
                     last = count_in(option, text.substr(dots + 2));
  if (last < first) throw refused(option, text, "the second number must not be below the first");
  for (std::int64_t count = first; count <= last; count *= 2) counts.push_back(count);
  return counts;
}

std::vector<double> watts_in(std::string_view option, std::string_view text) {
  std::vector<double> all;
  each_part(text, [&](std::string_view part) {
    const auto watts = number_and_rest<double>(base::trimmed(part));
    if (!watts || !(watts->first > 0 && watts->first < 1e6) ||
        !(watts->second.empty() || watts->second == "W"))
      throw refused(option, text, "must be watts a device, such as 300 or 250,300");
    all.push_back(watts->first);
  });
  return sorted(std::move(all));
}

}  // namespace parajoule::plan
