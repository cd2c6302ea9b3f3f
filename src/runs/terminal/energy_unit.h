#pragma once

// Energies of any size in the unit in which they read best.

#include <string>
#include <string_view>

#include "base/quantity.h"
#include "metering/energy/total.h"

namespace parajoule::terminal {

struct EnergyUnit {
  std::string_view name;  ///< J, Wh, kWh
  double joules;          ///< in one of it

  /// "12.34 J"
  std::string text(base::Joules energy) const;
  /// "12.34 ± 0.12 J", the half width of the 95 % interval behind the sign.
  std::string text(base::Joules energy, const energy::Uncertainty& uncertainty) const;
  /// "0.12": of an uncertainty, rounded up.
  std::string bare(base::Joules energy) const;
  /// Three digits of a prediction: "29.6 kWh".
  std::string approximate(base::Joules energy) const;
  /// The same with its interval: "29.6 kWh (27.9 - 34.5)".
  std::string approximate(base::Joules energy, base::Joules low, base::Joules high) const;
};

/// For a table whose greatest number is `most`.
EnergyUnit unit_for(base::Joules most, base::Joules watt_hours_from = {10'000});

using KilowattHours = base::Quantity<struct KilowattHourUnit>;
/// For a sentence, with three digits: "25.6 kWh", "2.28 Wh", "41.0 J".
std::string energy_in_prose(KilowattHours energy);
/// The same in the unit of the `largest` energy of the sentence.
std::string energy_in_prose(KilowattHours energy, KilowattHours largest);

}  // namespace parajoule::terminal
