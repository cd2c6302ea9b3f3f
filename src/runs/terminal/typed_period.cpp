#include "runs/terminal/typed_period.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/time_format.h"
#include "runs/terminal/parse.h"

namespace parajoule::terminal {
namespace {

using std::chrono::days;
using std::chrono::sys_days;
using std::chrono::sys_seconds;

constexpr std::string_view date_digits = "0123456789";

TypedPeriod whole_day(sys_seconds begin) { return {begin, begin + days(1)}; }

/// A weekday is the latest one, which may be today.
std::optional<TypedPeriod> named_day(std::string_view text, sys_seconds now) {
  constexpr std::array<std::string_view, 7> weekdays = {
      "sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"};
  const sys_days today = std::chrono::floor<days>(now);
  if (text == "now") return TypedPeriod{now, now};
  if (text == "today") return whole_day(today);
  if (text == "yesterday") return whole_day(today - days(1));
  for (unsigned day = 0; day < weekdays.size(); ++day)
    if (text == weekdays[day] || text == weekdays[day].substr(0, 3))
      return whole_day(today - (std::chrono::weekday(today) - std::chrono::weekday(day)));
  return {};
}

std::string_view without_ago(std::string_view text) {
  return text.ends_with(" ago") ? text.substr(0, text.size() - 4) : text;
}

std::string_view unit_behind_number(std::string_view text) {
  const auto amount = number_and_rest<double>(without_ago(text));
  return amount ? amount->second : "";
}

std::optional<TypedPeriod> time_ago(std::string_view text, sys_seconds now) {
  const std::string_view unit = unit_behind_number(text);
  if (unit.empty() || unit == "m" || text.contains(':')) return {};
  const bool is_in_weeks = std::string_view("weeks").starts_with(unit);
  const auto time =
      is_in_weeks ? parse_duration(fmt::format("{}d", 7 * *base::leading_number<double>(text)))
                  : parse_duration(without_ago(text));
  if (!time) return {};
  const sys_seconds moment = now - std::chrono::floor<std::chrono::seconds>(*time);
  return TypedPeriod{moment, moment};
}

/// Returns the time since midnight in UTC, of a text such as `14:30` or `14:30:05.123+01:00`.
std::optional<std::chrono::seconds> time_of_day(std::string_view text) {
  const auto time = base::take_time(text, {"%H:%M:%S", "%H:%M"});
  if (!time) return {};
  if (text.starts_with('.'))
    text.remove_prefix(std::min(text.find_first_not_of(date_digits, 1), text.size()));
  text = base::trimmed(text);
  if (text.empty() || text == "z" || text == "utc") return time->time_since_epoch();
  const bool is_east = text.front() == '+';
  if (!is_east && text.front() != '-') return {};
  text.remove_prefix(1);
  const auto offset = base::take_time(text, {"%H:%M", "%H%M"});
  if (!offset || !text.empty()) return {};
  return time->time_since_epoch() + (is_east ? -1 : 1) * offset->time_since_epoch();
}

std::optional<TypedPeriod> day_or_moment(std::string_view text) {
  const bool is_compact = text.size() == 8 && text.find_first_not_of(date_digits) == text.npos;
  const auto day = is_compact ? base::take_time(text, {"%Y%m%d"})
                              : base::take_time(text, {"%Y-%m-%d", "%Y/%m/%d", "%d.%m.%Y",
                                                       "%d %b %Y", "%b %d, %Y", "%b%n%d %Y"});
  if (!day) return {};
  if (text.empty()) return whole_day(*day);
  const auto time = text[0] == ' ' || text[0] == 't' ? time_of_day(text.substr(1)) : std::nullopt;
  return time ? std::optional(TypedPeriod{*day + *time, *day + *time}) : std::nullopt;
}

std::optional<TypedPeriod> whole_month(std::string_view text) {
  const auto first = base::take_time(text, {"%Y-%m", "%b %Y"});
  if (!first || !text.empty()) return {};
  const std::chrono::year_month_day date(std::chrono::floor<days>(*first));
  return TypedPeriod{*first, sys_days(date + std::chrono::months(1))};
}

std::string_view why_no_date(std::string_view text) {
  const std::size_t digits = std::min(text.find_first_not_of(date_digits), text.size());
  const bool has_separator = digits < text.size() && (text[digits] == '-' || text[digits] == '/');
  const std::string_view unit = unit_behind_number(text);
  if (unit == "m") return "may mean minutes or months; write 30min or 30d";
  if (unit.starts_with("mo") || unit.starts_with('y'))
    return "is no fixed time; write days, as in 30d, or a month, as in 2026-01";
  if (has_separator && digits == 4)
    return "is not in the calendar or on the clock; write 2026-01-05 or '2026-01-05 14:30'";
  if (has_separator && digits > 0)
    return "does not say which number is the month; write the year first, as in 2026-01-05";
  return "is not a date; write 2026-01-05, '2026-01-05 14:30', 2026-01, yesterday, monday or 7d";
}

}  // namespace

TypedPeriod parse_period(std::string_view option, std::string_view text, sys_seconds now) {
  const std::string plain = base::lower_case(base::trimmed(text));
  if (const auto day = named_day(plain, now)) return *day;
  if (const auto moment = time_ago(plain, now)) return *moment;
  // A year of two digits would be read as one of the first century.
  for (const auto& date : {day_or_moment(plain), whole_month(plain)})
    if (date && date->begin >= sys_seconds()) return *date;
  throw base::Error(base::Fault::usage,
                    fmt::format("{}: '{}' {}", option, base::shown(text), why_no_date(plain)));
}

}  // namespace parajoule::terminal
