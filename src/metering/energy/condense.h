#pragma once

// Fewer readings that give the same energy, for runs that are too long to keep them all.

#include <functional>
#include <span>
#include <vector>

#include "metering/energy/account.h"

namespace parajoule::energy {

/// Returns the end of the window that holds a moment.
using WindowEnd = std::function<base::Seconds(base::Seconds)>;

/// Returns the first value of `rows`, and for each window:
/// - of a counter, its last value and the ends of its longest standstill;
/// - of a power, its mean at both ends (see `is_mean`), so that the trapezoid rule stays exact;
/// - of memory and temperature the highest value, and of a clock the mean;
/// - of a state, such as the number of processes, each value for as long as it held;
/// - the first gap of each cause.
/// Powers further apart than `longest_bridge` stay so. The result may be condensed again.
std::vector<Row> condensed_rows(const Description& source, std::span<const Row> rows,
                                const WindowEnd& window_end, base::Seconds longest_bridge);

/// Adds later readings to a series, which keeps a few thousand rows at most. Its windows double as
/// the run grows, and are shorter near the start.
void append_condensed(Series& series, std::span<const Row> later);

/// Returns the last row that has a value, or null.
const Row* last_value(std::span<const Row> rows);

}  // namespace parajoule::energy
