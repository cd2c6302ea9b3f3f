#pragma once

// What a sheet says beyond the values of its cells. `Workbook` writes it into the sheet's text, and
// `clean`, which knows the columns, acts on it.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/tables/lines.h"

namespace parajoule::tables {

/// Stands for a row whose formulas sum up the rows above.
constexpr std::string_view row_of_totals = "Total";
/// Follows a number that is repeated from the first cell of a merged range.
constexpr std::string_view merged_mark = " (merged)";

/// Whether a cell is stored as a number. The unit of its format may follow: `1.012 kW`.
bool is_stored_number(const Cell& cell);

/// Of the format `0.0," kW"`: `kW`, and 1000 for the comma (ECMA-376-1, 18.8.31).
struct FormatUnit {
  std::string name = {};  ///< empty: there is none
  double divisor = 1;
};
FormatUnit unit_of_format(std::string_view format);

/// Column `AB` of a cell `AB12`, from 0.
std::size_t column_of(std::string_view cell);

/// The first column of `B2:C5`; rows count from 1.
struct CellRange {
  std::size_t column, first_row, last_row;
};
CellRange cell_range(std::string_view text);

/// Whether the formula of a cell is a sum or mean of cells above it.
bool sums_cells_above(std::string_view formula, std::size_t column, std::size_t row);

/// `sheet` with the first cell of each range repeated in the rows below. None if that takes more
/// than `most_bytes`.
std::optional<std::string> with_merged_cells(std::string_view sheet, std::vector<CellRange> merged,
                                             std::size_t most_bytes);

}  // namespace parajoule::tables
