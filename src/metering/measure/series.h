#pragma once

#include <map>
#include <vector>

#include "metering/energy/account.h"
#include "metering/store/reader.h"

namespace parajoule::measure {

/// The sources of a record with their readings, by node. Throws Error{input} for numbers that no
/// device gives, and for energies and powers in other units than a record's.
std::map<int, std::vector<energy::Series>> series_of(const store::Reader& record);

/// The readings near a span, so that many short spans of a long run take no time.
energy::Series near(const energy::Series& series, energy::Span span);

}  // namespace parajoule::measure
