#pragma once

// Where a table begins, and what its columns are.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/tables/clean.h"

namespace parajoule::tables {

struct Head {
  std::size_t line;                  ///< from 1
  std::string_view row;              ///< as it stands there
  char separator;                    ///< of the file
  std::string names = {};            ///< as the program writes them, separated as `Layout` says
  std::vector<Column> columns = {};  ///< one for each cell
};

/// Whether a line is the format's own and no row.
bool is_remark(std::string_view line, const Layout& layout);

/// The first of the hundred lines at the top that names the columns of such a table.
std::optional<Head> head_of(std::string_view text, const Layout& layout);

}  // namespace parajoule::tables
