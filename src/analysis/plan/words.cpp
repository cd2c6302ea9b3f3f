#include "analysis/plan/words.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/text.h"
#include "runs/terminal/parse.h"

namespace parajoule::plan {
namespace {

using terminal::number_and_rest;

constexpr std::int64_t most_counted = 1'000'000'000;

base::Error refused(std::string_view option, std::string_view text, std::string_view expected) {
  return {base::Fault::usage, fmt::format("{} {}: {}", option, base::shown(text), expected)};
}

std::int64_t count_in(std::string_view option, std::string_view text) {
  const auto number = number_and_rest<std::int64_t>(base::trimmed(text));
  if (!number || !number->second.empty() || number->first < 1 || number->first > most_counted)
    throw refused(option, text, "must be whole numbers from 1 on, such as 1..64 or 1,3,6");
  return number->first;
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
  const auto time = terminal::parse_duration(text);
  if (time && time->count() > 0) return *time;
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
