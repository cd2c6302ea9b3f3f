#pragma once

#include <vector>

#include "metering/meter/open.h"
#include "metering/meter/rapl_counters.h"

namespace parajoule::meter {

/// The zones of powercap that can mean something. `opened` is told if there are none, and of the
/// zone `core` of AMD's processors, which is left out.
std::vector<Zone> usable_rapl_zones(const Options& options, Opened& opened);

/// Tells of each zone whose files a container hides, and what to mount. Nothing is missing if perf
/// has the same counters.
void tell_hidden_zones(const Options& options, const std::vector<Candidate>& found, Opened& opened);

}  // namespace parajoule::meter
