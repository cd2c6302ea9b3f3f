#pragma once

// The losses of a counter that show in its own readings: stalls, resets and unseen wraps.

#include <string>

#include "metering/energy/checked_source.h"

namespace parajoule::energy {

/// The times whose energy a counter's later readings do not make up for.
struct Outages {
  base::Seconds in_resets{0};      ///< from the last reading to a reset that followed at once
  base::Seconds before_resets{0};  ///< The counter did not answer, as when a driver is reloaded.
  base::Seconds with_unseen_wraps{0};
};

Outages outages_of(const Series& counter, Span span);

/// Returns how often the counter jumped, as a reason; empty if one reset explains it.
std::string slipping_counter(const Series& counter, Span span);

/// A counter that keeps jumping may agree with itself by chance, and take its false steps for
/// energy. Returns how much more the steps around its resets have than those elsewhere.
base::Joules false_energy_in_slips(const CheckedSource& counter, Span span);

/// Takes the lost time out of what the counter covers.
/// The time with unseen wraps keeps its energy, which is a lower bound.
void cut_lost_time(const CheckedSource& counter, const Outages& outages, Span span);

}  // namespace parajoule::energy
