#include "base/tables/value_cells.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/tables/digits.h"
#include "base/tables/number.h"
#include "base/tables/sheet.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

bool is_ascii(char sign) { return (sign & 0x80) == 0; }

/// Whether a cell is a meter's or a market's way to say that it has no value. Digits of other
/// scripts are none.
bool says_no_value(std::string_view cell) {
  return cell == "–" || cell == "—" || cell == "−" ||
         std::ranges::all_of(cell, [](char sign) { return is_ascii(sign) && !is_digit(sign); });
}

}  // namespace

std::string with_ascii_digits(std::string_view text) {
  std::string ascii;
  while (!text.empty()) {
    // U+FF01 to U+FF3F are `!` to `_`.
    if (text.size() >= 3 && text.starts_with("\xEF\xBC")) {
      ascii += char(' ' + (text[2] & 0x3F));
      text.remove_prefix(3);
    } else if (text.starts_with("\u00A0") || text.starts_with("\u202F")) {
      ascii += ' ';
      text.remove_prefix(text.starts_with("\u00A0") ? 2 : 3);
    } else {
      ascii += text[0];
      text.remove_prefix(1);
    }
  }
  return ascii;
}

std::pair<std::string_view, std::string_view> number_and_unit(std::string_view cell) {
  const auto* end = std::ranges::find_if(cell, is_digit);
  for (const auto* at = end; at != cell.end(); ++at) {
    const bool is_exponent = at == end && small_letter(*at) == 'e' && at + 1 != cell.end() &&
                             (is_digit(at[1]) || at[1] == '-' || at[1] == '+');
    if (is_digit(*at))
      end = at + 1;
    else if (is_letter(*at) && !is_exponent)
      break;
  }
  if (end != cell.end() && *end == '.') ++end;
  return {{cell.begin(), end}, base::trimmed({end, cell.end()})};
}

bool holds_number(std::string_view cell) {
  const std::string ascii = with_ascii_digits(cell);
  const std::string_view number = number_and_unit(ascii).first;
  return written_number(number, DecimalMark::point, "") ||
         written_number(number, DecimalMark::comma, "");
}

std::expected<double, std::string_view> ValueCells::read(const Cell& cell,
                                                         std::string_view row_unit) {
  // A long log has nothing but digits and a point in nearly every cell.
  if (const std::string_view text = cell.text;
      decimal_ != DecimalMark::comma && row_unit.empty() && !text.empty() && is_digit(text[0])) {
    double number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    if (error == std::errc() && end == text.end()) return value_of(number, unit_);
  }
  return read_any(cell, row_unit);
}

std::expected<double, std::string_view> ValueCells::read_any(const Cell& cell,
                                                             std::string_view row_unit) {
  std::string ascii;
  std::string_view text = cell.text;
  if (!std::ranges::all_of(text, is_ascii)) text = ascii = with_ascii_digits(text);
  if (says_no_value(text)) return std::nan("");
  // A price holds for each of the merged rows, but an energy may be that of all together.
  if (subject_ != Subject::meter && text.ends_with(merged_mark))
    text.remove_suffix(merged_mark.size());
  const auto [digits, name] = number_and_unit(text);
  const auto number = number_in(digits, cell);
  const ValueUnit* unit = unit_named(name.empty() ? row_unit : name);
  if (!number || !unit) return std::unexpected("not a number in the unit of its column");
  return value_of(*number, *unit);
}

std::expected<double, std::string_view> ValueCells::value_of(double number,
                                                             const ValueUnit& unit) const {
  const double value = number * unit.factor / unit.divisor;
  constexpr double largest = 1e100;  // sums of such values stay finite
  if (!(std::abs(value) < largest)) return std::unexpected("too large");
  if (subject_ == Subject::carbon && value < 0) return std::unexpected("negative");
  return value;
}

const ValueUnit* ValueCells::unit_named(std::string_view name) {
  if (name.empty()) return &unit_;
  if (name != latest_name_) {
    latest_name_ = name;
    latest_unit_ = name.ends_with(merged_mark) ? std::nullopt : unit_in(name, subject_);
    if (subject_ == Subject::price &&
        (name == unit_.currency || written_number("1" + latest_name_, DecimalMark::point, "")))
      latest_unit_ = unit_;  // a currency alone
  }
  return latest_unit_ && latest_unit_->of_energy == unit_.of_energy ? &*latest_unit_ : nullptr;
}

std::optional<double> ValueCells::number_in(std::string_view text, const Cell& cell) const {
  const bool has_commas = decimal_ == DecimalMark::comma && (!typed_ || cell.quoted);
  if (!has_commas && is_plain(text)) return number_of(text);
  auto plain = written_number(text, has_commas ? DecimalMark::comma : DecimalMark::point, "");
  // `12.5` is one number only, whatever the others have.
  if (!plain)
    plain = written_number(text, has_commas ? DecimalMark::point : DecimalMark::comma, "");
  return plain ? number_of(*plain) : std::nullopt;
}

}  // namespace parajoule::tables
