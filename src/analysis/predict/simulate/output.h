#pragma once

// What a rehearsal found, as text and as a record.

#include <filesystem>
#include <string>
#include <vector>

#include "analysis/predict/simulate/simulation.h"
#include "runs/terminal/ending.h"
#include "runs/terminal/numbers.h"

namespace parajoule::simulate {

/// Up to how many ranks rehearsals were ever compared with measurements of the same run. Raised
/// together with docs/results.md, which says how far off they were.
inline constexpr int checked_ranks = 4;

using terminal::step_time;

/// The answer; `details` is the command that shows everything.
terminal::Ending ending_of(const Simulation& simulation, const Outcome& outcome,
                           std::string details);

/// All numbers of a simulation, from the settings of its record.
std::string details_text(const std::vector<store::Setting>& settings);

/// The same of a simulation that has just been run, with its notes.
std::string details_text(const Simulation& simulation, const Outcome& outcome);

/// Where a record is written, and what it says of the program.
struct Recorded {
  std::string folder;
  std::string version;
  std::string command;
};

/// Writes the record of kind `rehearsal`, whose every number is labelled simulated; its path.
/// Throws Error{environment} if it cannot be written.
std::filesystem::path write_record(const Simulation& simulation, const Outcome& outcome,
                                   const Recorded& recorded);

/// The sources of a record for simulated devices, and for the rest of their nodes.
energy::Description device_source(const hardware::Machine& machine, const std::string& name,
                                  const std::string& covers);
energy::Description host_source(base::Watts power, const std::string& name,
                                const std::string& covers);

}  // namespace parajoule::simulate
