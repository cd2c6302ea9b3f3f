#include "metering/energy/check_power.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "metering/energy/counting.h"
#include "metering/energy/pieces.h"
#include "metering/energy/plausible.h"

namespace parajoule::energy {
namespace {

using base::Joules;
using base::Seconds;
using base::Watts;

/// Returns what the straight lines across a power's long outages may be off by, because the device
/// may have rested or worked all that time.
Joules error_in_outages(const CheckedSource& power, Span span) {
  constexpr double work_over_rest = 8;         // A large GPU rests at about 90 of its 700 W.
  constexpr double least_missed_readings = 5;  // The scatter of readings covers a shorter gap.
  std::vector<std::pair<Point, Point>> outages;
  std::optional<Point> last;
  Extent seen;
  bool has_failed = false;
  for (const Row& row : rows_near(power.series.rows, span)) {
    const double* watts = std::get_if<double>(&row.reading);
    has_failed |= watts == nullptr;
    if (watts == nullptr) continue;
    const Point point{row.at, *watts};
    if (std::exchange(has_failed, false) && last) outages.emplace_back(*last, point);
    last = point;
    seen.take(*watts);
  }
  if (outages.empty()) return {};
  const double highest =
      std::max(seen.high, power.description().limit.value_or(work_over_rest * seen.low));
  const Seconds distance = power.distance();
  Joules error{0};
  for (const auto& [before, after] : outages) {
    const Seconds unread = after.at - before.at;
    const Seconds time = Span{before.at, after.at}.within(span).length();
    if (unread <= least_missed_readings * distance || unread > longest_bridge(distance) ||
        time <= (1 - about_all) * span.length())
      continue;
    const double assumed = (before.value + after.value) / 2;
    error += Watts{std::max(assumed, highest - assumed)} * time;
  }
  return error;
}

/// Returns the energy of the peaks that a sensor may have missed, if it sees only a part of the
/// time.
Joules error_of_unseen_peaks(const CheckedSource& power) {
  // With 95 % confidence, what no reading shows is rarer than three readings.
  constexpr double unseen_readings = 3;
  const Seconds window = power.description().window.value_or(Seconds(0));
  if (window <= Seconds(0)) return {};
  const Seconds period = std::max(power.update(), power.distance());
  const Seconds unseen =
      std::clamp(unseen_readings * (period - window), Seconds(0), power.account.covered);
  return (peak_over_rating - 1) * *power.account.mean_power * unseen;
}

}  // namespace

void check_power(const CheckedSource& power, Span span) {
  if (!power.account.energy) return;
  power.account.uncertainty.resolution +=
      error_of_unseen_peaks(power) + error_in_outages(power, span);
}

}  // namespace parajoule::energy
