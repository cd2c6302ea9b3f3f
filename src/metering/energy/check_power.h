#pragma once

// The errors of a power that show in its own readings.

#include "metering/energy/checked_source.h"

namespace parajoule::energy {

/// Widens the source's interval by what its outages and its unseen peaks may hide.
void check_power(const CheckedSource& power, Span span);

}  // namespace parajoule::energy
