#pragma once

// Pilot runs of other programs, as a table that people bring (docs/plan.md lists its columns).

#include <string>
#include <string_view>
#include <vector>

#include "analysis/plan/pilot.h"
#include "base/tables/notation.h"

namespace parajoule::plan {

/// `bytes`: of a file called `name`. A row without a time is of a node that waited. Throws
/// Error{input} that names the file, the line and the column.
std::vector<Pilot> pilots_in(std::string_view bytes, const std::string& name,
                             const tables::Notation& notation = {});

}  // namespace parajoule::plan
