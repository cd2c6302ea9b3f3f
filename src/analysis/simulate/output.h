#pragma once

// What a rehearsal found, as text and as a record.

#include <filesystem>
#include <string>

#include "analysis/simulate/experiment.h"
#include "runs/terminal/numbers.h"

namespace parajoule::simulate {

/// Up to how many ranks rehearsals were ever compared with measurements of the same run. Raised
/// together with docs/simulation.md, which says how far off they were.
inline constexpr int checked_ranks = 4;

/// One line: whether so many ranks were ever checked.
std::string trust_in(int ranks);

using terminal::step_time;

std::string outcome_text(const Experiment& experiment, const Outcome& outcome);

/// Where a record is written, and what it says of the program.
struct Recorded {
  std::string folder;
  std::string version;
  std::string command;
};

/// Writes the record of kind `rehearsal`, whose every number is labelled simulated; its path.
/// Throws Error{environment} if it cannot be written.
std::filesystem::path write_record(const Experiment& experiment, const Outcome& outcome,
                                   const Recorded& recorded);

}  // namespace parajoule::simulate
