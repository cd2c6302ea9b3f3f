#include "base/tables/moment.h"

#include <chrono>

#include "base/parse.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

constexpr std::int64_t second = 1'000'000'000;
constexpr std::int64_t last_second = 9'000'000'000;  // in 2255: its nanoseconds still fit

/// Takes a number of `digits` digits from the front.
bool take(std::string_view& text, std::size_t digits, int& number) {
  if (text.size() < digits) return false;
  number = 0;
  for (std::size_t i = 0; i < digits; ++i) {
    if (text[i] < '0' || text[i] > '9') return false;
    number = 10 * number + (text[i] - '0');
  }
  text.remove_prefix(digits);
  return true;
}

bool take(std::string_view& text, std::string_view any) {
  if (text.empty() || any.find(text[0]) == any.npos) return false;
  text.remove_prefix(1);
  return true;
}

/// `2025-11-30`, `2025/11/30`, `11-30-2025`: days since 1970.
std::optional<std::int64_t> take_day(std::string_view& text) {
  int year = 0, month = 0, day = 0;
  const bool year_first = text.size() > 4 && (text[4] == '-' || text[4] == '/');
  const bool taken = year_first ? take(text, 4, year) && take(text, "-/") && take(text, 2, month) &&
                                      take(text, "-/") && take(text, 2, day)
                                : take(text, 2, month) && take(text, "-") && take(text, 2, day) &&
                                      take(text, "-") && take(text, 4, year);
  if (!taken) return {};
  const std::chrono::year_month_day date{std::chrono::year(year),
                                         std::chrono::month(unsigned(month)),
                                         std::chrono::day(unsigned(day))};
  if (!date.ok()) return {};
  return std::chrono::sys_days(date).time_since_epoch().count();
}

/// The digits behind a point.
std::int64_t take_fraction(std::string_view& text) {
  std::int64_t nanoseconds = 0, unit = second;
  while (!text.empty() && text[0] >= '0' && text[0] <= '9') {
    unit /= 10;
    nanoseconds += unit * (text[0] - '0');
    text.remove_prefix(1);
  }
  return nanoseconds;
}

}  // namespace

std::optional<Moment> moment_of(std::string_view text) {
  const auto day = take_day(text);
  int hour = 0, minute = 0, seconds = 0;
  if (!day || !take(text, "T ") || !take(text, 2, hour) || !take(text, ":") ||
      !take(text, 2, minute) || !take(text, ":") || !take(text, 2, seconds))
    return {};
  if (hour > 23 || minute > 59 || seconds > 60) return {};
  std::int64_t fraction = 0;
  if (take(text, ".")) fraction = take_fraction(text);
  std::int64_t east = 0;
  if (!text.empty()) {
    const auto zone = zone_of(base::trimmed(text));
    if (!zone) return {};
    east = std::int64_t(*zone);
  }
  const std::int64_t whole = *day * 86'400 + hour * 3'600 + minute * 60 + seconds - east;
  if (whole < 0 || whole > last_second) return {};
  return Moment{whole * second + fraction, !text.empty()};
}

std::optional<std::int64_t> nanoseconds_of(std::string_view seconds) {
  const std::size_t point = seconds.find('.');
  const std::int64_t whole =
      base::parse_number<std::int64_t>(seconds.substr(0, point)).value_or(-1);
  if (whole < 0 || whole > last_second) return {};
  if (point == seconds.npos) return whole * second;
  std::string_view digits = seconds.substr(point + 1);
  const std::int64_t fraction = take_fraction(digits);
  if (!digits.empty()) return {};
  return whole * second + fraction;
}

std::optional<double> zone_of(std::string_view text) {
  if (text == "Z" || text == "z" || text == "UTC" || text == "GMT") return 0;
  if (text.starts_with("UTC") || text.starts_with("GMT")) text.remove_prefix(3);
  const bool east = text.starts_with('+');
  int hours = 0, minutes = 0;
  if (!take(text, "+-") || (!take(text, 2, hours) && !take(text, 1, hours)) || hours > 14)
    return {};
  take(text, ":");
  if (!text.empty() && (!take(text, 2, minutes) || minutes > 59 || !text.empty())) return {};
  return (east ? 1 : -1) * (hours * 3600.0 + minutes * 60.0);
}

}  // namespace parajoule::tables
