#pragma once

// What the rows of a table tell of how it was written: its decimal mark, the order of its dates,
// whether a program's reader could take it as it is.

#include <string>
#include <string_view>
#include <vector>

#include "base/tables/clean.h"
#include "base/tables/head.h"

namespace parajoule::tables {

struct Survey {
  bool clean = true;  ///< nothing has to be written again
  DecimalMark decimal = DecimalMark::unknown;
  bool typed = false;      ///< as `Notation` says
  bool from_1904 = false;  ///< day numbers count from there
  DateOrder dates = DateOrder::unknown;
  std::size_t totals_from = 0;        ///< the line from which on there are totals; 0: none
  std::size_t units = 0;              ///< a line below the head that has no numbers; 0: none
  std::size_t open_quote = 0;         ///< a line whose quote never ends; 0: none
  std::string_view half_a_line = {};  ///< the last one, if the file ends within it
  std::vector<Passed> passed = {};
};

/// Whether a cell is empty, or the fence around a table in Markdown.
inline bool is_filler(std::string_view cell) { return cell.empty() || cell.starts_with("```"); }

/// Whether the text is a time as programs write it, which their readers take.
bool is_programs_time(std::string_view text);

/// Throws Error{input} for a date or a number that could be two.
Survey survey_of(std::string_view text, const Head& head, const Layout& layout,
                 const Notation& notation, const std::string& file);

}  // namespace parajoule::tables
