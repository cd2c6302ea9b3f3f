#pragma once

// Lines, cells, numbers and moments for the readers of formats. They get a table as its program
// writes it, whatever a spreadsheet made of it (tables/clean.h).

#include <cstdint>
#include <string>

#include "base/tables/lines.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"

namespace parajoule::importers {

using tables::column;
using tables::Lines;
using tables::Moment;
using tables::moment_of;
using tables::nanoseconds_of;
using tables::number_of;
using tables::split;
using tables::unquoted;
using tables::wrong_count;
using tables::zone_of;

/// `2025-11-30T10:11:12.123Z`; empty before 1970.
std::string utc_of(std::int64_t nanoseconds);

}  // namespace parajoule::importers
