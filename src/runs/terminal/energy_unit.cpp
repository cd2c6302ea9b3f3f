#include "runs/terminal/energy_unit.h"

#include <cmath>

#include <fmt/format.h>

#include "runs/terminal/numbers.h"

namespace parajoule::terminal {

EnergyUnit unit_for(base::Joules most, base::Joules watt_hours_from) {
  if (most < watt_hours_from) return {"J", 1};
  if (most.value < 3.6e6) return {"Wh", 3600};
  return {"kWh", 3.6e6};
}

std::string EnergyUnit::text(base::Joules energy) const {
  return fmt::format("{} {}", rounded(energy.value / joules), name);
}

std::string EnergyUnit::text(base::Joules energy, const energy::Uncertainty& uncertainty) const {
  return fmt::format("{} {}", rounded(energy.value / joules, uncertainty.whole().value / joules),
                     name);
}

std::string EnergyUnit::bare(base::Joules energy) const {
  const double value = energy.value / joules;
  if (!(value > 0)) return "0";
  // Two digits count; what is rounded up is never too small.
  const int digits = decimals(value, 2);
  const double unit = std::pow(10.0, -digits);
  return fmt::format("{:.{}f}", std::ceil(value / unit - 1e-9) * unit, digits);
}

std::string EnergyUnit::approximate(base::Joules energy) const {
  return fmt::format("{} {}", three_digits(energy.value / joules), name);
}

std::string EnergyUnit::approximate(base::Joules energy, base::Joules low,
                                    base::Joules high) const {
  const int after = decimals(energy.value / joules, 3);
  return fmt::format("{} ({:.{}f} - {:.{}f})", approximate(energy), low.value / joules, after,
                     high.value / joules, after);
}

std::string energy_in_prose(KilowattHours energy) { return energy_in_prose(energy, energy); }

std::string energy_in_prose(KilowattHours energy, KilowattHours largest) {
  if (largest.value >= 1000) return to_digits(energy.value / 1000, 3) + " MWh";
  if (largest.value >= 0.1) return to_digits(energy.value, 3) + " kWh";
  if (largest.value >= 1e-4) return to_digits(energy.value * 1000, 3) + " Wh";
  return to_digits(energy.value * base::joules_in_a_kilowatt_hour, 3) + " J";
}

}  // namespace parajoule::terminal
