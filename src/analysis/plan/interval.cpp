#include "analysis/plan/interval.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

namespace parajoule::plan {
namespace {

struct TimeUnit {
  double seconds;
  const char* name;
};

TimeUnit time_unit(double seconds) {
  constexpr double minute = 60, hour = 3600, day = 24 * hour;
  if (seconds < 1.5 * minute) return {1, "s"};
  if (seconds < 1.5 * hour) return {minute, "min"};
  return seconds < 10 * day ? TimeUnit{hour, "h"} : TimeUnit{day, "days"};
}

/// Digits behind the point of a number of that size: two count, or three of those below 10.
int digits(double value, int count) {
  if (value == 0 || !std::isfinite(value)) return 0;
  return std::clamp(count - 1 - int(std::floor(std::log10(std::abs(value)))), 0, 8);
}

std::string in_unit(double seconds, const TimeUnit& unit) {
  const double value = seconds / unit.seconds;
  return fmt::format("{:.{}f}", value, digits(value, 2));
}

}  // namespace

std::string three_digits(double value) { return fmt::format("{:.{}f}", value, digits(value, 3)); }

std::string time_text(double seconds) {
  const TimeUnit unit = time_unit(seconds);
  return fmt::format("{} {}", in_unit(seconds, unit), unit.name);
}

std::string exact_time_text(double seconds) {
  constexpr double noise = 1e-6;  // of a product such as 2.7 h
  const TimeUnit unit = time_unit(seconds);
  const double tenths = std::round(10 * seconds / unit.seconds);
  if (unit.seconds == 1 || std::abs(tenths * unit.seconds / 10 - seconds) < noise)
    return fmt::format("{:.10g} {}", seconds / unit.seconds, unit.name);
  const double whole = std::floor(seconds / unit.seconds);
  return fmt::format("{} {} {}", whole, unit.name, exact_time_text(seconds - whole * unit.seconds));
}

std::string time_text(const Value& seconds) {
  const TimeUnit unit = time_unit(seconds.value), low = time_unit(seconds.low),
                 high = time_unit(seconds.high);
  if (low.name != unit.name || high.name != unit.name)
    return fmt::format("{} ({} - {})", time_text(seconds.value), time_text(seconds.low),
                       time_text(seconds.high));
  return fmt::format("{} ({} - {})", time_text(seconds.value), in_unit(seconds.low, unit),
                     in_unit(seconds.high, unit));
}

EnergyUnitOfTable unit_of(double most_joules) {
  if (most_joules < 3600) return {1, "J"};
  if (most_joules < 3.6e6) return {3600, "Wh"};
  return {3.6e6, "kWh"};
}

std::string energy_text(double joules, const EnergyUnitOfTable& unit) {
  return fmt::format("{} {}", three_digits(joules / unit.joules), unit.name);
}

std::string energy_text(const Value& joules, const EnergyUnitOfTable& unit) {
  const int after = digits(joules.value / unit.joules, 3);
  return fmt::format("{} ({:.{}f} - {:.{}f})", energy_text(joules.value, unit),
                     joules.low / unit.joules, after, joules.high / unit.joules, after);
}

}  // namespace parajoule::plan
