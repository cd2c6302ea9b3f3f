#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "base/parse.h"
#include "base/tables/digits.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"
#include "base/time_format.h"

namespace parajoule::tables {
namespace {

std::string utc_text(std::int64_t seconds, std::string_view fraction, std::string_view zone) {
  using namespace std::chrono;
  const sys_seconds time{std::chrono::seconds(seconds)};
  const auto date = floor<days>(time);
  const year_month_day day(date);
  const hh_mm_ss clock(time - date);
  // A log may have a million times, so the format is compiled.
  return fmt::format(FMT_COMPILE("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}{}{}"), int(day.year()),
                     unsigned(day.month()), unsigned(day.day()), clock.hours().count(),
                     clock.minutes().count(), clock.seconds().count(), fraction.empty() ? "" : ".",
                     fraction, zone);
}

using std::chrono::sys_seconds;

bool separates(char sign) {
  return sign == '-' || sign == '/' || sign == '.' || sign == ',' || sign == ' ';
}

/// `30-Nov-2025` of `30. Nov. 2025,`, so that a format stands for all separators.
std::string with_hyphens(std::string_view date) {
  std::string joined;
  for (const char sign : date)
    if (!separates(sign))
      joined += sign;
    else if (!joined.ends_with('-'))
      joined += '-';
  if (joined.ends_with('-') || joined.ends_with('T')) joined.pop_back();
  return joined;
}

/// The beginning of the day that is all of `text`.
std::optional<sys_seconds> written_day(std::string_view text, DateOrder order) {
  // Where dates have points the day stands first (Unicode CLDR, short dates of all locales).
  if (const auto* first = std::ranges::find_if(text, separates);
      first != text.end() && *first == '.')
    order = DateOrder::day_first;
  const std::string joined = with_hyphens(text);
  std::string_view rest = joined;
  const char* ordered = order == DateOrder::day_first     ? "%d-%m-%Y"
                        : order == DateOrder::month_first ? "%m-%d-%Y"
                                                          : "%Y-%m-%d";
  const auto day = std::ranges::any_of(joined, is_letter)
                       ? base::take_time(rest, {"%d-%b-%Y", "%b-%d-%Y", "%Y-%b-%d", "%d%b%Y"})
                       : base::take_time(rest, {ordered, "%Y-%m-%d"});
  constexpr std::chrono::sys_days first_of_four_digits = std::chrono::year(1000) / 1 / 1;
  return day && rest.empty() && *day >= first_of_four_digits ? day : std::nullopt;
}

/// Whether minutes and seconds have both digits; strptime would take a time that is cut short.
bool has_whole_fields(std::string_view clock) {
  for (std::size_t at = clock.find(':'); at != clock.npos; at = clock.find(':', at + 1))
    if (at + 2 >= clock.size() || !is_digit(clock[at + 1]) || !is_digit(clock[at + 2]))
      return false;
  return true;
}

/// `day` at `10:11:12,5 p.m. +01:00`.
std::optional<WrittenTime> at_clock(sys_seconds day, std::string clock) {
  std::string fraction;  // strptime reads none
  if (const std::size_t mark = std::min(clock.find('.'), clock.find(','));
      mark != clock.npos && mark > 0 && is_digit(clock[mark - 1])) {
    const std::size_t end = std::min(clock.find_first_not_of("0123456789", mark + 1), clock.size());
    fraction = clock.substr(mark + 1, end - mark - 1);
    clock.erase(mark, end - mark);
  }
  std::erase(clock, '.');
  std::string_view rest = clock;
  auto time = base::take_time(rest, {"%I:%M:%S %p", "%H:%M:%S"});
  const bool has_seconds = time.has_value();
  if (!time && fraction.empty()) time = base::take_time(rest, {"%I:%M %p", "%H:%M"});
  const std::string_view zone = base::trimmed(rest);
  if (!time || !has_whole_fields(clock) || (!zone.empty() && !zone_of(zone))) return {};
  const std::chrono::seconds since_1970 = day.time_since_epoch() + time->time_since_epoch();
  return WrittenTime{.text = utc_text(since_1970.count(), fraction, zone), .seconds = has_seconds};
}

/// A date, perhaps with a time of day.
std::optional<WrittenTime> calendar_time(std::string_view text, DateOrder order) {
  const std::size_t colon = text.find(':');
  // npos + 1 is 0: a time of day alone has an empty date.
  const std::size_t hour =
      colon == text.npos ? text.size() : text.substr(0, colon).find_last_not_of("0123456789") + 1;
  std::string date(text.substr(0, hour)), clock(text.substr(hour));
  // date(1) and ctime(3) write the year last.
  if (const std::size_t blank = clock.rfind(' ');
      blank != clock.npos && is_digit(clock[blank + 1])) {
    date += clock.substr(blank);
    clock.erase(blank);
  }
  const auto day = written_day(date, order);
  if (!day) return {};
  if (!clock.empty()) return at_clock(*day, std::move(clock));
  return WrittenTime{
      .text = utc_text(day->time_since_epoch().count(), "", ""), .clock = false, .seconds = false};
}

/// Five digits of a day are 0.9 s; fewer would be minutes. Multiples of 90 minutes need no more
/// than four, as noon is `.5`: such a number is taken as a time without seconds.
std::optional<WrittenTime> spreadsheet_day(std::string_view whole, std::string_view fraction) {
  constexpr std::size_t fewest_digits = 5;
  constexpr double parts_of_a_day = 16;
  const std::string text = fmt::format("{}.{}", whole, fraction);
  double days = 0;
  std::from_chars(text.data(), text.data() + text.size(), days);
  const bool seconds = fraction.empty() || fraction.size() >= fewest_digits;
  if (!seconds && std::fmod(days * parts_of_a_day, 1) != 0) return {};
  return WrittenTime{.text = spreadsheet_time(days), .seconds = seconds};
}

/// Since 1970, or of a spreadsheet, told by how large it is.
std::optional<WrittenTime> counted_time(std::string_view whole, std::string_view fraction) {
  constexpr std::int64_t first_day = 25'569, last_day = 73'051;  // 1970, 2100
  std::int64_t count = base::parse_number<std::int64_t>(whole).value_or(-1);
  if (count < 0) return {};
  if (count >= first_day && count < last_day) return spreadsheet_day(whole, fraction);
  std::size_t behind = 0;  // digits that are no whole seconds
  if (count >= 100'000'000'000) behind = 3;
  if (count >= 100'000'000'000'000) behind = 6;
  if (count >= 100'000'000'000'000'000) behind = 9;
  if (count < 100'000'000) return {};
  const std::string_view seconds = whole.substr(0, whole.size() - behind);
  std::from_chars(seconds.begin(), seconds.end(), count);
  std::string digits(whole.substr(whole.size() - behind));
  digits += fraction;
  return WrittenTime{.text = utc_text(count, digits, "Z")};
}

}  // namespace

std::optional<std::string> written_seconds(std::string_view text) {
  constexpr std::size_t digits = 10;
  for (const DecimalMark mark : {DecimalMark::point, DecimalMark::comma}) {
    auto plain = written_number(text, mark, "");
    // `1.7645E+09` has lost its seconds, `1.764497472E+09` has not.
    if (plain && plain->find('e') != plain->npos && plain->find('e') > digits)
      plain = fmt::format("{}", number_of(*plain).value_or(0));
    if (!plain || plain->find_first_of("-e") != plain->npos) continue;
    const std::size_t whole = std::min(plain->find('.'), plain->size());
    if (whole == digits) return plain;
    if (whole != digits + 3 && whole != digits + 6 && whole != digits + 9) continue;
    if (whole < plain->size()) plain->erase(whole, 1);
    return plain->insert(digits, ".");
  }
  return {};
}

std::string spreadsheet_time(double days, bool from_1904) {
  constexpr double last_day = 2'958'465, from_1899_to_1904 = 1462;
  constexpr std::int64_t day_of_1970 = 25'569;
  days = std::clamp(days + (from_1904 ? from_1899_to_1904 : 0), 1.0, last_day + 1);
  const std::int64_t milliseconds = std::llround((days - double(day_of_1970)) * 86'400e3);
  const std::int64_t behind = (milliseconds % 1000 + 1000) % 1000;
  return utc_text((milliseconds - behind) / 1000, behind == 0 ? "" : fmt::format("{:03}", behind),
                  "");
}

std::optional<WrittenTime> written_time(std::string_view text, DateOrder order) {
  text = base::trimmed(text);
  const std::size_t digits = std::size_t(std::ranges::find_if_not(text, is_digit) - text.begin());
  if (digits == text.size() && digits > 4) return counted_time(text, "");
  const std::string_view behind = text.substr(std::min(digits + 1, text.size()));
  if (digits > 4 && (text[digits] == '.' || text[digits] == ',') &&
      std::ranges::all_of(behind, is_digit))
    return counted_time(text.substr(0, digits), behind);
  if (auto time = calendar_time(text, order)) return time;
  // A word in front that is no month is the day of the week, in any language.
  const std::string_view weekday(text.begin(), std::ranges::find_if_not(text, is_letter));
  const std::size_t date = text.find_first_not_of(",. ", weekday.size());
  if (weekday.empty() || date == text.npos) return {};
  return calendar_time(text.substr(date), order);
}

}  // namespace parajoule::tables
