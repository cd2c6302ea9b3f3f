#pragma once

// Files that are not one table because of how the tool was called.

#include <optional>
#include <string_view>

#include "analysis/importers/aligned.h"

namespace parajoule::importers {

/// `text` as one table, where `format` names its format. Handles logs with different columns behind
/// each other, the labels of `srun --label`, and the unquoted lists of `sacct --delimiter=,`. None
/// if there is nothing to change.
std::optional<Separated> untangled(std::string_view text, std::string_view format);

}  // namespace parajoule::importers
