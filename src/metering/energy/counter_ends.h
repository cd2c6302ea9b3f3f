#pragma once

// What a counter showed as a run began and ended, of which only readings before and after are
// known.

#include "metering/energy/account.h"

namespace parajoule::energy {

/// Moves the readings on either side of the span to its ends, on the lines to their neighbours
/// within. By how much they may be wrong there becomes the resolution of the series. Those without
/// such a line are left out. The rows lie in the order of time, at most one of them on each side.
void end_within(Span span, Series& series);

}  // namespace parajoule::energy
