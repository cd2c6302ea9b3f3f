#pragma once

// The one reader of tables that people bring. A program's own log is handed on as it is. What a
// spreadsheet, a shell or a person made of it is written again as the program would have written
// it, so that the reader of each format knows that form alone (docs/tables.md).

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/tables/notation.h"

namespace parajoule::tables {

/// What a column holds. Columns that are not listed hold text.
enum class Holds {
  text,
  number,
  time,      ///< with a date; the minute may be enough
  log_time,  ///< of one of many readings: to the second
  seconds    ///< since 1970; a date is taken too, to the second
};

struct Column {
  std::string_view name;  ///< with `*` for any letters, once
  Holds holds = Holds::text;
  std::string_view unit = {};
};

struct Layout {
  std::span<const Column> columns;
  /// Whether a line, separated by `separator`, names the columns of such a table. If this is null,
  /// the line has to have all `columns`.
  bool (*is_head)(std::string_view line);
  char separator = ',';  ///< that the reader of the format knows
  char remark = '\0';    ///< lines that begin with it are the reader's, not rows
  bool units = false;    ///< the reader knows the units behind numbers
  bool grows = false;    ///< a log, whose last line may be half of one
};

/// A line that is not handed on, or not as it was.
struct Passed {
  std::size_t line;
  std::string why;
};

struct Clean {
  std::string_view text;  ///< a line of it is the line of the file with the same number
  std::vector<Passed> passed = {};
  std::unique_ptr<std::string> own = {};  ///< what `text` points into, unless it is the input
};

/// Whether a line of the first hundred is the head of such a table.
bool is_table(std::string_view text, const Layout& layout);

/// None if no line of the first hundred is the head of such a table. `text` is UTF-8. What stands
/// above the head, rows without any cell, and totals below the rows are left out. Throws
/// Error{input} that names `file`, the line, and the way out where a date or a number could be two.
std::optional<Clean> clean(std::string_view text, const Layout& layout, const Notation& notation,
                           const std::string& file);

}  // namespace parajoule::tables
