#include "training/weather/time_text.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "base/time_format.h"

namespace parajoule::weather {

namespace {

using std::chrono::days;
using std::chrono::sys_days;
using std::chrono::sys_seconds;
using std::chrono::year_month_day;

/// What may stand behind a time without moving it.
bool is_utc(std::string_view rest) {
  constexpr std::array<std::string_view, 9> names = {"",    "Z",      "UTC",   "GMT",  "0:00",
                                                     "0:0", "+00:00", "+0:00", "00:00"};
  return std::ranges::find(names, base::trimmed(rest)) != names.end();
}

/// Cuts a time of day off the front of `text`; midnight if there is none.
std::chrono::seconds take_clock(std::string_view& text) {
  if (!text.starts_with('T') && !text.starts_with(' ')) return {};
  text.remove_prefix(1);
  if (base::take_time(text, {"24:00:00", "24:00"})) return days(1);
  const auto clock = base::take_time(text, {"%H:%M:%S"});
  if (clock && text.starts_with('.'))  // parts of a second
    text.remove_prefix(std::min(text.find_first_not_of("0123456789", 1), text.size()));
  return (clock ? clock : base::take_time(text, {"%H:%M", "%H"}))
      .value_or(sys_seconds())
      .time_since_epoch();
}

/// The time that the Julian calendar writes as the Gregorian one writes `time`, by its Julian day
/// number (Fliegel and van Flandern, 1968).
sys_seconds julian(sys_seconds time) {
  const sys_days midnight = std::chrono::floor<days>(time);
  const year_month_day date(midnight);
  const int year = int(date.year()), month = int(unsigned(date.month()));
  const int day = int(unsigned(date.day()));
  const int late = (14 - month) / 12;  // January and February belong to the year before
  const int y = year + 4800 - late;
  const int m = month + 12 * late - 3;
  constexpr int epoch = 2440588;  // 1 January 1970
  return sys_days(days(day + (153 * m + 2) / 5 + 365 * y + y / 4 - 32083 - epoch)) +
         (time - midnight);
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
  text = base::trimmed(text);
  std::string with_hyphens(text);
  std::ranges::replace_if(with_hyphens, [](char sign) { return sign == '/' || sign == ' '; }, '-');
  std::string_view rest = with_hyphens;
  auto time = base::take_time(rest, {"%Y-%m-%d"});
  const bool has_day = time.has_value();
  if (!has_day) time = base::take_time(rest, {"%Y-%m", "%Y"});
  if (!time) return std::nullopt;
  text.remove_prefix(text.size() - rest.size());
  if (has_day) *time += take_clock(text);
  return is_utc(text) ? time : std::nullopt;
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
  const auto origin = time_in(told.substr(std::min(since + between.size(), told.size())));
  if (unit == std::end(units) || !origin)
    refuse_time(
        fmt::format("'{}' is not a unit of time; write it like \"hours since 1900-01-01 00:00\"",
                    base::shown(text)));
  const bool old = *origin < sys_days(std::chrono::year(1582) / 10 / 15);
  origin_ = old && reckoning != "proleptic_gregorian" ? julian(*origin) : *origin;
  seconds_ = unit->seconds;
  months_ = unit->months;
}

sys_seconds TimeUnit::time(double value) const {
  if (dates_) {
    const double date = std::floor(value);
    const int number = date >= 10101 && date <= 99991231 ? int(date) : 0;
    const auto day = std::chrono::year(number / 10000) / (number / 100 % 100) / (number % 100);
    if (day.ok()) return sys_days(day) + std::chrono::seconds(std::llround((value - date) * 86400));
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
