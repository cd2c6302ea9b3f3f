#pragma once

#include <map>
#include <vector>

#include "metering/energy/account.h"
#include "metering/store/overview.h"
#include "metering/store/reader.h"

namespace parajoule::measure {

/// The sources of a record with their readings, by node. Throws Error{input} for numbers that no
/// device gives, and for energies and powers in other units than a record's.
/// They are taken from `overview`, if there is one.
std::map<int, std::vector<energy::Series>> series_of(const store::Reader& record,
                                                     store::Overview* overview = nullptr);

}  // namespace parajoule::measure
