#pragma once

// Tables that tools print for the terminal, with blanks between their columns.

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

}  // namespace parajoule::importers
