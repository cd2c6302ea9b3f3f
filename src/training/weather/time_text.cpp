#include "training/weather/time_text.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <cmath>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"

namespace parajoule::weather {

namespace {

using std::chrono::days;
using std::chrono::sys_days;
using std::chrono::sys_seconds;
using std::chrono::year_month_day;

/// Year, month, day, hour, minute, second as written; no calendar has looked at them.
using Written = std::array<int, 6>;

/// What may stand behind a time without moving it.
bool is_utc(std::string_view rest) {
  constexpr std::array<std::string_view, 9> names = {"",    "Z",      "UTC",   "GMT",  "0:00",
                                                     "0:0", "+00:00", "+0:00", "00:00"};
  return std::ranges::find(names, base::trimmed(rest)) != names.end();
}

std::optional<Written> numbers_in(std::string_view text) {
  Written found = {0, 1, 1, 0, 0, 0};
  text = base::trimmed(text);
  std::size_t count = 0;
  for (; count < found.size() && !text.empty(); ++count) {
    if (!std::isdigit(static_cast<unsigned char>(text[0]))) break;
    const auto [end, failed] = std::from_chars(text.begin(), text.end(), found[count]);
    if (failed != std::errc{}) return std::nullopt;
    text.remove_prefix(std::size_t(end - text.begin()));
    constexpr std::array<std::string_view, 6> separators = {"-/ ", "-/ ", "T ", ":", ":", "."};
    if (text.empty() || separators[count].find(text[0]) == std::string_view::npos) {
      ++count;
      break;
    }
    text.remove_prefix(1);
    if (count + 1 == found.size())  // parts of a second
      text.remove_prefix(std::min(text.find_first_not_of("0123456789"), text.size()));
  }
  if (count == 0 || !is_utc(text)) return std::nullopt;
  return found;
}

std::optional<std::chrono::seconds> clock_of(const Written& written) {
  const auto [year, month, day, hour, minute, second] = written;
  if (hour > 24 || minute > 59 || second > 60 || (hour == 24 && minute + second > 0))
    return std::nullopt;
  return std::chrono::hours(hour) + std::chrono::minutes(minute) + std::chrono::seconds(second);
}

std::optional<sys_days> gregorian(const Written& written) {
  const auto [year, month, day, hour, minute, second] = written;
  if (year > 9999 || month > 12 || day > 31) return std::nullopt;  // the types below would wrap
  const year_month_day date{std::chrono::year(year), std::chrono::month(unsigned(month)),
                            std::chrono::day(unsigned(day))};
  if (!date.ok()) return std::nullopt;
  return sys_days(date);
}

/// A date of the Julian calendar, by its Julian day number (Fliegel and van Flandern, 1968).
sys_days julian(const Written& written) {
  const auto [year, month, day, hour, minute, second] = written;
  const int late = (14 - month) / 12;  // January and February belong to the year before
  const int y = year + 4800 - late;
  const int m = month + 12 * late - 3;
  constexpr int epoch = 2440588;  // 1 January 1970
  return sys_days(days(day + (153 * m + 2) / 5 + 365 * y + y / 4 - 32083 - epoch));
}

struct Unit {
  std::array<std::string_view, 6> names;
  double seconds;
  int months;
};
constexpr Unit units[] = {{{"seconds", "second", "secs", "sec", "s"}, 1, 0},
                          {{"minutes", "minute", "mins", "min"}, 60, 0},
                          {{"hours", "hour", "hrs", "hr", "h"}, 3600, 0},
                          {{"days", "day", "d"}, 86400, 0},
                          {{"months", "month"}, 0, 1},
                          {{"years", "year"}, 0, 12}};

constexpr std::string_view of_dates = "day as %Y%m%d";

[[noreturn]] void refuse_time(const std::string& why) {
  throw base::Error(base::Fault::input, why);
}

}  // namespace

std::optional<sys_seconds> time_in(std::string_view text) {
  const auto numbers = numbers_in(text);
  if (!numbers) return std::nullopt;
  const auto date = gregorian(*numbers);
  const auto clock = clock_of(*numbers);
  if (!date || !clock) return std::nullopt;
  return *date + *clock;
}

std::string written(sys_seconds time) {
  const auto date = std::chrono::floor<days>(time);
  const year_month_day parts(date);
  const std::chrono::hh_mm_ss clock(time - date);
  const std::string seconds =
      clock.seconds().count() == 0 ? "" : fmt::format(":{:02}", clock.seconds().count());
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}{}", int(parts.year()), unsigned(parts.month()),
                     unsigned(parts.day()), clock.hours().count(), clock.minutes().count(),
                     seconds);
}

sys_seconds after(sys_seconds begin, const Interval& interval, std::int64_t steps) {
  if (interval.months == 0) return begin + interval.span * steps;
  const auto date = std::chrono::floor<days>(begin);
  const year_month_day from(date);
  const auto month = std::chrono::year_month(from.year(), from.month()) +
                     std::chrono::months(interval.months * steps);
  const auto last = year_month_day(month / std::chrono::last);
  return sys_days(month / std::min(from.day(), last.day())) + (begin - date);
}

bool TimeUnit::is_one(std::string_view text) {
  return text.find(" since ") != text.npos || text.starts_with(of_dates);
}

TimeUnit::TimeUnit(std::string_view text, std::string_view calendar)
    : text_(text), dates_(text.starts_with(of_dates)) {
  const std::string reckoning = base::lower_case(calendar);
  if (!reckoning.empty() && reckoning != "standard" && reckoning != "gregorian" &&
      reckoning != "proleptic_gregorian")
    refuse_time(fmt::format(
        "the calendar '{}' is not supported, only standard, gregorian and proleptic_gregorian",
        base::shown(calendar)));
  if (dates_) return;
  constexpr std::string_view between = " since ";
  const std::string_view told = base::trimmed(text);
  const std::size_t since = std::min(base::lower_case(told).find(between), told.size());
  const std::string name = base::lower_case(base::trimmed(told.substr(0, since)));
  const auto* const unit = std::ranges::find_if(units, [&](const Unit& known) {
    return !name.empty() && std::ranges::find(known.names, name) != known.names.end();
  });
  const auto numbers = numbers_in(told.substr(std::min(since + between.size(), told.size())));
  const auto date = numbers ? gregorian(*numbers) : std::nullopt;
  const auto clock = numbers ? clock_of(*numbers) : std::nullopt;
  if (unit == std::end(units) || !date || !clock)
    refuse_time(
        fmt::format("'{}' is not a unit of time; write it like \"hours since 1900-01-01 00:00\"",
                    base::shown(text)));
  const bool old = *date < sys_days(std::chrono::year(1582) / 10 / 15);
  origin_ = (old && reckoning != "proleptic_gregorian" ? julian(*numbers) : *date) + *clock;
  seconds_ = unit->seconds;
  months_ = unit->months;
}

sys_seconds TimeUnit::time(double value) const {
  if (dates_) {
    const double date = std::floor(value);
    const int number = date >= 10101 && date <= 99991231 ? int(date) : 0;
    const auto day = gregorian({number / 10000, number / 100 % 100, number % 100, 0, 0, 0});
    if (number != 0 && day)
      return *day + std::chrono::seconds(std::llround((value - date) * 86400));
    refuse_time(fmt::format("{} is not a date like 20000131.25", value));
  }
  constexpr double most = 4e11;  // seconds in 12 000 years
  const double scaled = value * (months_ != 0 ? months_ * 2.6e6 : seconds_);
  const bool whole = months_ == 0 || value == std::floor(value);
  if (std::abs(scaled) < most && whole) {
    const auto time = months_ != 0 ? after(origin_, {.months = months_}, std::int64_t(value))
                                   : origin_ + std::chrono::seconds(std::llround(scaled));
    if (time >= sys_days(std::chrono::year(1) / 1 / 1) &&
        time < sys_days(std::chrono::year(10000) / 1 / 1))
      return time;
  }
  refuse_time(fmt::format(
      "{} {} is {}", value, base::shown(text_),
      whole ? "not a time between the years 1 and 9999" : "not a whole number of months"));
}

}  // namespace parajoule::weather
