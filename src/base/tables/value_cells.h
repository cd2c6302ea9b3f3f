#pragma once

// The cells of a column of prices, emissions, power or energy.

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/tables/column_title.h"
#include "base/tables/lines.h"
#include "base/tables/notation.h"

namespace parajoule::tables {

/// The text with the full-width digits and signs of East Asian keyboards, and spaces that do not
/// break, as ASCII.
std::string with_ascii_digits(std::string_view text);

/// `1,5` and `kW` of `1,5 kW`.
std::pair<std::string_view, std::string_view> number_and_unit(std::string_view cell);

/// Whether a cell begins with a number, in any notation.
bool holds_number(std::string_view cell);

class ValueCells {
 public:
  /// `unit` is that of the numbers without one of their own.
  ValueCells(Subject subject, ValueUnit unit, const Notation& notation)
      : subject_(subject),
        unit_(std::move(unit)),
        decimal_(notation.decimal),
        typed_(notation.typed) {}

  /// The value in the subject's unit; NaN for a missing one, such as `n/e`; or what the cell is,
  /// such as "not a number". `row_unit` is the row's cell in a column of units.
  std::expected<double, std::string_view> read(const Cell& cell, std::string_view row_unit);

 private:
  std::expected<double, std::string_view> read_any(const Cell& cell, std::string_view row_unit);
  std::expected<double, std::string_view> value_of(double number, const ValueUnit& unit) const;
  const ValueUnit* unit_named(std::string_view name);
  std::optional<double> number_in(std::string_view text, const Cell& cell) const;

  Subject subject_;
  ValueUnit unit_;
  DecimalMark decimal_;
  bool typed_;
  std::string latest_name_;
  std::optional<ValueUnit> latest_unit_;
};

}  // namespace parajoule::tables
