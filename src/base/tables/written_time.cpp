#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>

#include <fmt/format.h>

#include "base/parse.h"
#include "base/tables/digits.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

/// A part of a date: 30, 2025, Nov.
struct Part {
  int number = 0;
  std::size_t digits = 0;  ///< 0: a month's name
};

/// Of "Nov", "november"; 0: none.
int month_named(std::string_view word) {
  constexpr std::string_view names[] = {"january",   "february", "march",    "april",
                                        "may",       "june",     "july",     "august",
                                        "september", "october",  "november", "december"};
  for (int i = 0; i < 12; ++i)
    for (const std::string_view name : {names[i], names[i].substr(0, 3)})
      if (std::ranges::equal(word, name, {}, small_letter)) return i + 1;
  return 0;
}

class TimeReader {
 public:
  TimeReader(std::string_view text, DateOrder order) : rest_(text), order_(order) {}

  std::optional<WrittenTime> read() {
    skip_weekday();
    if (!date()) return {};
    WrittenTime time{.clock = has_clock_, .seconds = has_seconds_};
    if (!has_clock_ && !rest_.empty()) {
      if (!clock()) return {};
      time = {.clock = true, .seconds = has_seconds_};
    }
    const std::chrono::year_month_day day{std::chrono::year(year_),
                                          std::chrono::month(unsigned(month_)),
                                          std::chrono::day(unsigned(day_))};
    if (!day.ok() || hour_ > 23 || minute_ > 59 || second_ > 60) return {};
    const std::string_view zone = base::trimmed(rest_);
    if (!zone.empty() && (!time.clock || !zone_of(zone))) return {};
    time.text = fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}{}{}", year_, month_, day_, hour_,
                            minute_, second_, fraction_.empty() ? "" : ".", fraction_, zone);
    return time;
  }

 private:
  std::string_view take_while(bool (*fits)(char)) {
    const auto end = std::ranges::find_if_not(rest_, fits);
    const std::string_view taken(rest_.begin(), end);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  bool take(char sign) {
    if (!rest_.starts_with(sign)) return false;
    rest_.remove_prefix(1);
    return true;
  }

  void skip_blanks() {
    while (take(' ')) {
    }
  }

  void skip_weekday() {
    const std::string_view before = rest_, word = take_while(is_letter);
    if (word.empty() || month_named(word) != 0) {
      rest_ = before;
      return;
    }
    take(',') || take('.');
    skip_blanks();
  }

  std::optional<Part> part() {
    if (const std::string_view word = take_while(is_letter); !word.empty()) {
      const int month = month_named(word);
      return month == 0 ? std::nullopt : std::optional(Part{month, 0});
    }
    const std::string_view digits = take_while(is_digit);
    Part part{.digits = digits.size()};
    if (digits.empty() || digits.size() > 4) return {};
    std::from_chars(digits.begin(), digits.end(), part.number);
    return part;
  }

  /// What stands between two parts: `-`, `/`, `.`, blanks, or `, `.
  char between() {
    const char sign = rest_.empty() ? '\0' : rest_[0];
    if (sign != '\0' && std::string_view("-/.,").find(sign) != std::string_view::npos) take(sign);
    skip_blanks();
    return sign;
  }

  bool date() {
    const auto first = part();
    if (!first) return false;
    const char sign = between();
    const auto second = part();
    if (!second) return false;
    between();
    if (const std::size_t colon = rest_.find(':'); colon < 3 && !clock()) return false;  // date(1)
    if (has_clock_) skip_blanks();
    const auto third = part();
    if (!third || (!rest_.empty() && is_digit(rest_[0]))) return false;
    return put_in_order(*first, *second, *third, sign);
  }

  bool put_in_order(Part first, Part second, Part third, char sign) {
    if (first.digits == 4 && third.digits <= 2 && third.digits > 0) {
      year_ = first.number, month_ = second.number, day_ = third.number;
      return second.digits <= 2;
    }
    if (third.digits != 4 || first.digits > 2 || second.digits > 2) return false;
    year_ = third.number;
    const bool named = first.digits == 0 || second.digits == 0;
    if (named && first.digits == second.digits) return false;
    // Where dates have points the day stands first (Unicode CLDR, short dates of all locales).
    const bool day_first = named         ? second.digits == 0
                           : sign == '.' ? true
                                         : order_ == DateOrder::day_first;
    if (!named && sign != '.' && order_ == DateOrder::unknown) return false;
    day_ = day_first ? first.number : second.number;
    month_ = day_first ? second.number : first.number;
    return true;
  }

  /// Of at least so many digits, and at most two.
  bool take_number(int& number, std::size_t fewest) {
    const std::string_view digits = take_while(is_digit);
    std::from_chars(digits.begin(), digits.end(), number);
    return digits.size() >= fewest && digits.size() <= 2;
  }

  bool clock() {
    take(',');
    if (!take('T')) skip_blanks();
    if (!take_number(hour_, 1) || !take(':') || !take_number(minute_, 2)) return false;
    has_clock_ = true;
    has_seconds_ = take(':');
    if (has_seconds_ && !take_number(second_, 2)) return false;
    if (has_seconds_ && (take('.') || take(','))) fraction_ = take_while(is_digit);
    return half_of_the_day();
  }

  /// AM, p.m.
  bool half_of_the_day() {
    const std::string_view before = rest_;
    skip_blanks();
    const char half = rest_.empty() ? '\0' : char(rest_[0] | 0x20);
    if (half != 'a' && half != 'p') {
      rest_ = before;
      return true;
    }
    rest_.remove_prefix(1);
    take('.');
    if (!take('m') && !take('M')) return false;
    take('.');
    if (hour_ < 1 || hour_ > 12) return false;
    hour_ = hour_ % 12 + (half == 'p' ? 12 : 0);
    return true;
  }

  std::string_view rest_;
  const DateOrder order_;
  int year_ = 0, month_ = 0, day_ = 0, hour_ = 0, minute_ = 0, second_ = 0;
  bool has_clock_ = false, has_seconds_ = false;
  std::string_view fraction_;
};

std::string utc_text(std::int64_t seconds, std::string_view fraction, std::string_view zone) {
  using namespace std::chrono;
  const sys_seconds time{std::chrono::seconds(seconds)};
  const auto date = floor<days>(time);
  const year_month_day day(date);
  const hh_mm_ss clock(time - date);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}{}{}", int(day.year()),
                     unsigned(day.month()), unsigned(day.day()), clock.hours().count(),
                     clock.minutes().count(), clock.seconds().count(), fraction.empty() ? "" : ".",
                     fraction, zone);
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
  return TimeReader(text, order).read();
}

}  // namespace parajoule::tables
