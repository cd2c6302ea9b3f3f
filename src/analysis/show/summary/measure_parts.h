#pragma once

// Parts of the table of a measured command.

#include <string>
#include <string_view>
#include <vector>

#include "analysis/show/summary/measure_text.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::summary {

/// Every source of energy or power, with its label, what it covers and what is odd about it.
std::string devices_text(const run::Run& run, const terminal::EnergyUnit& unit,
                         const TextOptions& options);

/// Energies of the named regions of the programs, by device; empty if there are none.
std::string regions_text(const run::Run& run, const terminal::EnergyUnit& unit,
                         const TextOptions& options);

/// What draws power and has no number, in names alone.
std::vector<std::string> unmetered_parts(const run::Run& run);
/// Why that was not measured, and what is modelled, with the remedy.
std::vector<std::string> unmetered_reasons(const run::Run& run);

/// What an energy of one label is made into by a number that somebody gave.
struct Converted {
  std::string_view what;  ///< `energy_with_pue`, `carbon`, `cost`
  std::string_view unit;  ///< `kWh`, `g`; none of a cost
  energy::Label label;
  double value;
  double half_width;  ///< of its 95 % interval
};
std::vector<Converted> amounts_of(const run::Run& run);
/// The same for all records of a job.
std::vector<Converted> amounts_of(const run::Job& job);

/// One line for each conversion that was asked for, labels apart, and then the same for whole nodes
/// if all have such a meter.
std::vector<std::string> converted(const run::Run& run);

}  // namespace parajoule::summary
