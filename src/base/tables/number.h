#pragma once

// Numbers as texts have them.

#include <optional>
#include <string>
#include <string_view>

#include "base/tables/notation.h"

namespace parajoule::tables {

/// `-12.5e3`: finite, with nothing behind it.
std::optional<double> number_of(std::string_view text);

/// Whether that takes the text: digits with a point at most, or an exponent behind them.
bool is_plain(std::string_view text);

/// A number as people and spreadsheets write it, made one for `number_of` without losing a digit:
/// `1.012,5`, `1 012.5`, `62 W`, `1.5 kW` in a column of watts. `unit`: the column's own. None if
/// the text is no number with this decimal mark, which must be known.
std::optional<std::string> written_number(std::string_view text, DecimalMark mark,
                                          std::string_view unit);

}  // namespace parajoule::tables
