#pragma once

#include <memory>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/source.h"

namespace parajoule::meter {

/// Leaves each energy counter among `sources` to a thread of its own: where each takes
/// milliseconds, as NVML's do, no round waits for them all, and one that hangs stops no other. At
/// both ends of a run they are read one after the other, and in between they keep those turns.
void read_counters_apart(std::vector<std::unique_ptr<Source>>& sources, base::Seconds every);

}  // namespace parajoule::meter
