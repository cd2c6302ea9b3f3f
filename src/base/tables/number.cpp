#include "base/tables/number.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "base/parse.h"
#include "base/tables/digits.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

/// `size`: in watts, joules, seconds, or as a fraction.
struct Unit {
  std::string_view name;
  char of;
  double size;
};
constexpr Unit units[] = {
    {"W", 'W', 1},       {"w", 'W', 1},        {"watt", 'W', 1},    {"watts", 'W', 1},
    {"Watt", 'W', 1},    {"Watts", 'W', 1},    {"mW", 'W', 1e-3},   {"kW", 'W', 1e3},
    {"KW", 'W', 1e3},    {"kw", 'W', 1e3},     {"MW", 'W', 1e6},    {"J", 'J', 1},
    {"j", 'J', 1},       {"joule", 'J', 1},    {"joules", 'J', 1},  {"Joules", 'J', 1},
    {"mJ", 'J', 1e-3},   {"kJ", 'J', 1e3},     {"KJ", 'J', 1e3},    {"MJ", 'J', 1e6},
    {"GJ", 'J', 1e9},    {"Wh", 'J', 3600},    {"wh", 'J', 3600},   {"kWh", 'J', 3.6e6},
    {"kwh", 'J', 3.6e6}, {"KWh", 'J', 3.6e6},  {"KWH", 'J', 3.6e6}, {"MWh", 'J', 3.6e9},
    {"ms", 's', 1e-3},   {"s", 's', 1},        {"sec", 's', 1},     {"seconds", 's', 1},
    {"min", 's', 60},    {"minutes", 's', 60}, {"h", 's', 3600},    {"hours", 's', 3600},
    {"1", '1', 1},       {"%", '1', 0.01}};

struct Sizes {
  double own, column;
};

/// Of a number's unit and its column's; 0: they are of two kinds.
Sizes sizes(std::string_view from, std::string_view to) {
  if (from == to) return {1, 1};
  const auto* const own = std::ranges::find(units, from, &Unit::name);
  const auto* const column = std::ranges::find(units, to, &Unit::name);
  if (own == std::end(units) || column == std::end(units) || own->of != column->of) return {0, 0};
  return {own->size, column->size};
}

/// Blanks and apostrophes that stand between thousands: as bytes of UTF-8.
std::size_t gap_at(std::string_view text) {
  for (const std::string_view gap :
       {" ", "'", "\xC2\xA0", "\xE2\x80\xAF", "\xE2\x80\x89", "\xE2\x80\x99"})
    if (text.starts_with(gap)) return gap.size();
  return 0;
}

/// Takes the sign of a currency, and the blanks behind it, from the front.
void skip_currency(std::string_view& text) {
  for (const std::string_view sign : {"€", "$", "£", "¥"})
    if (text.starts_with(sign)) {
      text.remove_prefix(sign.size());
      while (gap_at(text) > 0) text.remove_prefix(gap_at(text));
      return;
    }
}

/// The number at the front of `text`, plain; what is not taken stays.
class NumberReader {
 public:
  NumberReader(std::string_view text, DecimalMark mark, bool may_be_money)
      : rest_(text),
        may_be_money_(may_be_money),
        point_(mark == DecimalMark::comma ? ',' : '.'),
        thousands_(mark == DecimalMark::comma ? '.' : ',') {}

  std::optional<std::string> read() {
    currency();
    sign();
    currency();
    if (!groups()) return {};
    // A program's `1.012e3` has a point: nobody writes thousands before an exponent.
    if (grouped_ && (rest_.starts_with('e') || rest_.starts_with('E'))) return {};
    if (rest_.starts_with(point_)) {
      rest_.remove_prefix(1);
      const std::string_view digits = take_digits();
      if (!digits.empty()) plain_ += "." + std::string(digits);
      any_ = any_ || !digits.empty();
    }
    if (!any_) return {};
    exponent();
    while (gap_at(rest_) > 0) rest_.remove_prefix(gap_at(rest_));
    currency();
    return plain_;
  }
  std::string_view rest() const { return rest_; }

 private:
  void currency() {
    if (may_be_money_) skip_currency(rest_);
  }

  void sign() {
    for (const std::string_view sign : {"+", "-", "\xE2\x88\x92"})
      if (rest_.starts_with(sign)) {
        plain_ = sign == "+" ? "" : "-";
        return rest_.remove_prefix(sign.size());
      }
  }

  std::string_view take_digits() {
    const auto end = std::ranges::find_if_not(rest_, is_digit);
    const std::string_view digits(rest_.begin(), end);
    rest_.remove_prefix(digits.size());
    return digits;
  }

  /// Behind the first mark of thousands all groups have three digits and the same mark.
  bool groups() {
    const std::string_view first = take_digits();
    any_ = !first.empty();
    plain_ += first.empty() ? "0" : first;
    std::string_view mark;
    while (!first.empty()) {
      const std::size_t gap = gap_at(rest_);
      const std::size_t length = gap > 0 ? gap : rest_.starts_with(thousands_) ? 1 : 0;
      const std::string_view digits =
          rest_.substr(length, std::ranges::find_if_not(rest_.substr(length), is_digit) -
                                   rest_.substr(length).begin());
      if (length == 0 || (gap > 0 && digits.empty())) return true;
      if (digits.size() != 3 || first.size() > 3 || first[0] == '0') return false;
      if (!mark.empty() && mark != rest_.substr(0, length)) return false;
      mark = rest_.substr(0, length);
      plain_ += digits;
      grouped_ = true;
      rest_.remove_prefix(length + 3);
    }
    return true;
  }

  void exponent() {
    std::string_view behind = rest_;
    if (!behind.starts_with('e') && !behind.starts_with('E')) return;
    behind.remove_prefix(1);
    const bool minus = behind.starts_with('-');
    if (minus || behind.starts_with('+')) behind.remove_prefix(1);
    const auto end = std::ranges::find_if_not(behind, is_digit);
    if (end == behind.begin()) return;
    plain_ += (minus ? "e-" : "e") + std::string(behind.begin(), end);
    rest_ = std::string_view(end, behind.end());
  }

  std::string_view rest_;
  const bool may_be_money_;
  const char point_, thousands_;
  std::string plain_;
  bool any_ = false, grouped_ = false;
};

}  // namespace

std::optional<double> number_of(std::string_view text) {
  const auto number = base::parse_number<double>(text);
  return number && std::isfinite(*number) ? number : std::nullopt;
}

bool is_plain(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  bool digits = false, point = false;
  for (const char sign : text) {
    if (is_digit(sign))
      digits = true;
    else if (sign == '.' && !point)
      point = true;
    else
      return digits && (sign == 'e' || sign == 'E') && number_of(text).has_value();
  }
  return digits;
}

std::optional<std::string> written_number(std::string_view text, DecimalMark mark,
                                          std::string_view unit) {
  NumberReader reader(base::trimmed(text), mark, unit.empty());
  auto plain = reader.read();
  if (!plain) return {};
  const std::string_view behind = base::trimmed(reader.rest());
  if (behind.empty()) return plain;
  const Sizes size = sizes(behind, unit);
  const auto number = number_of(*plain);
  if (unit.empty() || size.own == 0 || !number) return {};
  if (size.own == size.column) return plain;
  const double exponent = std::log10(size.own / size.column);
  if (exponent == std::round(exponent) && plain->find('e') == plain->npos)
    return fmt::format("{}e{:.0f}", *plain, exponent);
  return fmt::format("{}", *number * size.own / size.column);
}

}  // namespace parajoule::tables
