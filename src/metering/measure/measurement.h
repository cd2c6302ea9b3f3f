#pragma once

// One `parajoule measure` from its first to its last moment.

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/measure/command.h"
#include "metering/measure/node_meter.h"

namespace parajoule::measure {

struct Measurement {
  std::vector<std::string> command;
  NodeMeter::Options meter = {};
  base::Seconds idle{0};         ///< for so long the machine is metered before the command starts
  bool phases_of_torch = false;  ///< PyTorch programs tell the phases of their training
  std::vector<int> kept_files = {};             ///< of those given to us: open until the end
  std::optional<base::Watts> power_cap = {};    ///< of each GPU of the command
  std::optional<double> slowdown_percent = {};  ///< that may be spent to save energy
  meter::LimitCommand limit_command = {};
};

struct Outcome {
  int status = 0;                                    ///< to exit with: the command's
  std::optional<std::filesystem::path> record = {};  ///< none if nothing was metered
  std::vector<std::string> troubles = {};            ///< what a person must be told, a line each
  std::function<void()> once_told = [] {};           ///< to be called when all that is told
};

/// What the command gets in its environment: `regions`, and what else is wanted.
std::map<std::string, std::string> environment_for(const Measurement& measurement,
                                                   std::map<std::string, std::string> regions,
                                                   Outcome& outcome);

/// Runs the command and meters it. What goes wrong with the metering changes nothing for the
/// command. To be called by a process that has no threads and has opened no files. Throws
/// Error before the command starts if power limits cannot be set.
Outcome run(const Measurement& measurement);

}  // namespace parajoule::measure
