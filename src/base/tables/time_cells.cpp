#include "base/tables/time_cells.h"

#include <algorithm>
#include <cmath>

#include "base/tables/column_title.h"
#include "base/tables/digits.h"
#include "base/tables/number.h"
#include "base/tables/value_cells.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

constexpr std::int64_t year_2100 = 4'102'444'800 * nanoseconds_per_second;

/// Whether the text begins as the pattern does, in which `d` is any digit.
bool begins_like(std::string_view text, std::string_view pattern) {
  return text.size() >= pattern.size() &&
         std::ranges::equal(text.substr(0, pattern.size()), pattern, [](char sign, char wanted) {
           return wanted == 'd' ? is_digit(sign) : sign == wanted;
         });
}

/// Whether the text begins with a colon and a number of minutes or seconds.
bool begins_with_sixtieths(std::string_view text) {
  return text.size() >= 3 && text[0] == ':' && text[1] >= '0' && text[1] <= '5' &&
         is_digit(text[2]);
}

/// Cuts `:11` off the front, and returns its number.
std::int64_t take_sixtieths(std::string_view& text) {
  const int count = 10 * (text[1] - '0') + (text[2] - '0');
  text.remove_prefix(3);
  return count;
}

/// Cuts `:12.5` or `:12` off the front, and returns its nanoseconds.
std::int64_t take_seconds(std::string_view& text) {
  std::int64_t sum = take_sixtieths(text) * nanoseconds_per_second;
  if (text.size() < 2 || (text[0] != '.' && text[0] != ',') || !is_digit(text[1])) return sum;
  text.remove_prefix(1);
  for (int unit = nanoseconds_per_second / 10; !text.empty() && is_digit(text[0]); unit /= 10) {
    sum += std::int64_t(unit) * (text[0] - '0');
    text.remove_prefix(1);
  }
  return sum;
}

/// `2025-11-30 10:11:12` of `20251130T101112` and `2025-11-30_10-11-12`.
std::string with_separators(std::string text) {
  if (!begins_like(text, "20dd")) return text;
  if (begins_like(text, "dddddddd")) text.insert(6, "-").insert(4, "-");
  if (!begins_like(text, "dddd-dd-dd") || text.size() == 10) return text;
  if (is_digit(text[10])) text.insert(10, " ");
  if (text[10] == '_' || text[10] == '-') text[10] = ' ';
  const std::string clock = text.substr(11);
  if (begins_like(clock, "dd-dd-dd") || begins_like(clock, "dd.dd.dd")) text[13] = text[16] = ':';
  if (begins_like(clock, "dddddd")) text.insert(15, ":");
  if (begins_like(clock, "dddd")) text.insert(13, ":");
  return text;
}

bool is_count(std::string_view cell) {
  return !cell.empty() && is_digit(cell[0]) && std::ranges::all_of(cell, [](char sign) {
    return is_digit(sign) || sign == '.' || sign == ',' || sign == 'e' || sign == 'E' ||
           sign == '+';
  });
}

/// Whether a number is a date such as 20251130, perhaps with minutes or seconds.
bool is_compact_date(std::string_view cell) {
  return (cell.size() == 8 || cell.size() == 12 || cell.size() == 14) && cell.starts_with("20") &&
         std::ranges::all_of(cell, is_digit);
}

std::optional<std::int64_t> unix_time_of(std::string_view cell) {
  constexpr std::size_t digits = 10;
  std::optional<std::int64_t> time;
  if (std::min(cell.find('.'), cell.size()) == digits) time = nanoseconds_of(cell);
  if (!time && cell.size() >= digits) time = written_seconds(cell).and_then(nanoseconds_of);
  return time < year_2100 ? time : std::nullopt;
}

}  // namespace

std::pair<std::string, std::optional<double>> usual_time_text(std::string_view cell) {
  std::string text = with_separators(with_ascii_digits(cell));
  std::erase_if(text, [](char sign) { return sign == '(' || sign == ')'; });
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  constexpr std::string_view capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
  std::optional<double> offset;
  for (std::size_t at = text.find(' ', text.find(':')); at != text.npos;
       at = text.find(' ', at + 1)) {
    const std::size_t length = std::min(text.find(' ', at + 1), text.size()) - at - 1;
    const std::string word = text.substr(at + 1, length);
    if (length < 3 || length > 4 || word.find_first_not_of(capitals) != word.npos) continue;
    offset = offset_of_abbreviation(word);
    text.erase(at, length + 1);
    break;
  }
  return {std::move(text), offset};
}

// After so many branches, GCC would take the usual path for rare, and compile it for size.
[[gnu::hot]] std::optional<CellTime> TimeCells::read(std::string_view cell) {
  const std::size_t colon = cell.find(':');
  if (colon == cell.npos) {
    const bool is_number = is_count(cell) && (unit_seconds_ || !is_compact_date(cell));
    if (auto time = is_number ? read_number(cell) : std::nullopt) return time;
    return read_calendar(cell);
  }
  std::string_view rest = cell.substr(colon);
  if (!begins_with_sixtieths(rest)) return read_calendar(cell);
  std::int64_t in_hour = take_sixtieths(rest) * nanoseconds_per_minute;
  const bool has_seconds = begins_with_sixtieths(rest);
  if (has_seconds) in_hour += take_seconds(rest);
  if (!hour_ || cell.substr(0, colon) != before_minutes_ || rest != after_seconds_) {
    hour_ = read_calendar(cell);
    if (!hour_) return {};
    hour_->nanoseconds -= in_hour;
    before_minutes_ = cell.substr(0, colon);
    after_seconds_ = rest;
  }
  return CellTime{.nanoseconds = hour_->nanoseconds + in_hour,
                  .form = hour_->form,
                  .zoned = hour_->zoned,
                  .has_seconds = has_seconds};
}

std::optional<CellTime> TimeCells::read_number(std::string_view cell) const {
  constexpr double longest_seconds = 1e9;  // larger numbers are Unix times, from 2001
  if (!unit_seconds_)
    if (const auto time = unix_time_of(cell)) return CellTime{.nanoseconds = *time, .zoned = true};
  std::string plain(cell);
  std::ranges::replace(plain, ',', '.');
  const auto count = number_of(plain);
  if (count && *count * unit_seconds_.value_or(1) < longest_seconds) {
    if (auto day =
            unit_seconds_ || cell.size() < 5 || *count > 1e5 ? std::nullopt : read_calendar(cell))
      return day;
    return CellTime{.nanoseconds = std::llround(*count * unit_seconds_.value_or(1) * 1e9),
                    .form = TimeForm::count};
  }
  if (const auto time = unix_time_of(cell)) return CellTime{.nanoseconds = *time, .zoned = true};
  if (count && unit_seconds_ == 86400) return read_calendar(cell);
  // A larger count of an unknown unit can only be recognised.
  if (count && !unit_seconds_) return CellTime{.form = TimeForm::count};
  return {};
}

std::optional<CellTime> TimeCells::read_calendar(std::string_view cell) const {
  auto [text, offset] = usual_time_text(cell);
  const bool is_clock = begins_like(text, "d:dd") || begins_like(text, "dd:dd");
  if (is_clock) text.insert(0, "1970-01-02 ");  // a zone must not move it before 1970
  std::int64_t shift = is_clock ? -nanoseconds_per_day : 0;
  if (const std::size_t colon = text.find(':');
      colon != text.npos && colon >= 2 && text.substr(colon - 2, 5) == "24:00") {
    text.replace(colon - 2, 2, "00");
    shift += nanoseconds_per_day;
  }
  auto written = written_time(text, dates_);
  if (const auto days = number_of(text); written && from_1904_ && days && *days < 1e5)
    written->text = spreadsheet_time(*days, true);
  const auto moment = written ? moment_of(written->text) : std::nullopt;
  if (!moment || moment->nanoseconds >= year_2100) return {};  // so that sums of times fit
  if (offset && !moment->zoned) shift -= std::llround(*offset) * nanoseconds_per_second;
  const TimeForm dated = written->clock ? TimeForm::full : TimeForm::date;
  return CellTime{.nanoseconds = moment->nanoseconds + shift,
                  .form = is_clock ? TimeForm::clock : dated,
                  .zoned = moment->zoned || offset,
                  .has_seconds = written->seconds};
}

std::pair<std::string_view, std::string_view> range_in(std::string_view cell) {
  for (std::size_t at = cell.find(' '); at != cell.npos; at = cell.find(' ', at + 1))
    for (const std::string_view dash : {" - ", " – ", " to ", " bis "})
      if (cell.substr(at).starts_with(dash))
        return {base::trimmed(cell.substr(0, at)), base::trimmed(cell.substr(at + dash.size()))};
  // ISO 8601 has a slash between two whole times, and `00:00-01:00` is no time with a zone.
  constexpr std::size_t clock = std::string_view("00:00").size();
  const std::size_t at = cell.size() / 2;
  if (cell.size() < 2 * clock + 1 || cell.find(':') > at) return {cell, ""};
  if (cell[at] == '/' || (at == clock && cell[at] == '-'))
    return {cell.substr(0, at), cell.substr(at + 1)};
  return {cell, ""};
}

TimeForm form_of(std::string_view cell) {
  constexpr std::size_t longest = 100;
  if (cell.size() > longest) return TimeForm::none;
  const std::string_view start = range_in(cell).first;
  for (const DateOrder order : {DateOrder::day_first, DateOrder::month_first})
    if (const auto time = TimeCells({.dates = order}).read(start)) {
      const bool may_be_count = is_count(start) && time->form != TimeForm::date && !time->zoned &&
                                !is_compact_date(start);
      return may_be_count ? TimeForm::count : time->form;
    }
  return TimeForm::none;
}

}  // namespace parajoule::tables
