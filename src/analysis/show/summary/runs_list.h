#pragma once

#include <cstddef>
#include <string>

#include "analysis/run/selection.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// One line a run, in the order given, in as many `columns` and 100 at most; then what could not be
/// read, each with the reason.
std::string list_text(const run::Selection& selection, terminal::Look look, std::size_t columns);

}  // namespace parajoule::summary
