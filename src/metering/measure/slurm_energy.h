#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/quantity.h"

namespace parajoule::measure {

/// Where a record has it.
inline constexpr const char* consumed_energy_key = "slurm.consumed_energy_joules";

struct SlurmEnergy {
  base::Joules energy;
  std::string program;  ///< that told it: `sstat`, `sacct`
};

struct SlurmPrograms {
  std::string sstat = "sstat";
  std::string sacct = "sacct";
  std::chrono::milliseconds patience{2000};  ///< with each of them
};

/// What Slurm itself counted for a job step: by `sstat` while the step runs, as it does when one of
/// its tasks asks, else by `sacct`, which knows nothing before the step has ended. None where there
/// are no such programs, or they have no number, or do not answer in time.
std::optional<SlurmEnergy> slurm_energy(const std::string& job, const std::string& step,
                                        const SlurmPrograms& programs = {});

}  // namespace parajoule::measure
