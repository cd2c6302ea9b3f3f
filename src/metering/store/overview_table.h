#pragma once

// The table `overview`, which only runs of more than two minutes have (docs/record.md).

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "metering/store/overview.h"

namespace parajoule::store {

class Database;

/// The moments that some rows speak of.
struct RowExtent {
  std::optional<energy::Span> readings = {};
  base::Seconds last{0};

  void add_reading(base::Seconds moment);
  void add(const TimedRows& rows);
};

/// The rows that a stored overview includes: those up to these rowids. They no longer change.
struct SummedRows {
  std::int64_t readings = 0, phases = 0, steps = 0;
  RowExtent extent = {};
};

/// The data of the table's rows, by kind and number.
using OverviewRows = std::map<std::pair<std::string, int>, std::string>;

OverviewRows encode_overview(const Overview& overview, const SummedRows& summed);
/// Makes the table if necessary, and replaces rows of the same kind and number.
void write_overview(const Database& database, const OverviewRows& rows);

// The rest needs the table, and throws Error{input} if it is damaged.
SummedRows read_summed_rows(const Database& database);
Overview read_overview(const Database& database);

}  // namespace parajoule::store
