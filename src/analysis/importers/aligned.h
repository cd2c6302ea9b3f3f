#pragma once

// Files that are not one plain table: tools print for the terminal, with blanks between the columns
// (aligned.cpp), or the way they were called mixes their lines (untangle.cpp).

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

struct Separated {
  std::string text;  ///< each line has the number that it has in the file
  std::vector<BadLine> bad = {};
};

/// The output of `sacct` as with `-P`, or that of `nvidia-smi dmon -o DT` as with `--query-gpu`.
/// None if it is neither, or if sacct cut a job number that cannot be restored.
std::optional<Separated> separated(std::string_view text);

/// `text` as one table, where `format` names its format. Handles logs with different columns behind
/// each other, the labels of `srun --label`, and the unquoted lists of `sacct --delimiter=,`. None
/// if there is nothing to change.
std::optional<Separated> untangled(std::string_view text, std::string_view format);

}  // namespace parajoule::importers
