#pragma once

// Rows of a table that people bring, by the names of its columns.

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/tables/clean.h"

namespace parajoule::tables {

struct Cells {
  /// Where they stand: "pilots.csv, line 3".
  std::string place;
  const std::vector<std::string>& columns;        ///< of the table
  const std::vector<std::string_view>& titles;    ///< the same, as the file spells them
  std::map<std::string, std::string> texts = {};  ///< by column; those that are not empty

  /// Null of an empty cell. Throws Error{input} if several columns have this name.
  const std::string* text(const std::string& column) const;
  /// None of an empty cell. Throws Error{input} for what is no number.
  std::optional<double> number(const std::string& column) const;
  /// The same of a number that must be there and be above 0.
  double positive(const std::string& column) const;
};

/// The words of a name in lower case: `Price [€/MWh]` has `price`, `€` and `mwh`.
std::vector<std::string> words_of(std::string_view name);

/// A file that should be a table.
struct Brought {
  std::string_view bytes;
  const std::string& name;
  const Layout& layout;
  std::string_view expected;  ///< what one without such columns is told to have
  Notation notation;
};

/// Calls `take` for each row. Throws Error{input} that names the file and the line.
void each_row(const Brought& file, const std::function<void(const Cells&)>& take);

}  // namespace parajoule::tables
