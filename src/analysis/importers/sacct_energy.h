#pragma once

// What energy of a job's lines in Slurm's accounting is the job's.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantity.h"

namespace parajoule::importers {

/// An energy as it is written: the last digit says how exact it is.
struct WrittenEnergy {
  base::Joules energy;
  base::Joules step;  ///< 10 kJ of `1.50M`
};

/// `1234`, `1.23K`, `1.23M`, `1.23G`: sacct writes two digits behind the point, or a whole number
/// if that is exact (src/common/slurm_protocol_api.c, convert_num_unit2).
std::optional<WrittenEnergy> slurm_energy(std::string_view text);

/// Whether Slurm has no energy: 0, or its mark for a number that it does not have.
bool is_none(base::Joules energy);

/// False for the huge number that a counter leaves when it is reset during a job.
bool is_possible(base::Joules energy, std::optional<base::Seconds> elapsed,
                 std::optional<double> nodes);

/// A step of a job: what `srun` started, `batch` for the script, `extern` for the whole job.
struct SlurmStep {
  std::string name;
  base::Seconds begin;  ///< since the job's start
  base::Seconds length;
  double nodes = 1;
  WrittenEnergy energy;
};

struct SlurmJob {
  std::optional<WrittenEnergy> own;  ///< of the job's own line
  std::vector<SlurmStep> steps;      ///< those with an energy
  double nodes = 1;
  bool nodes_known = true;
};

/// Each step has the energy of its whole nodes. A job has that of its step `extern`, which only
/// `PrologFlags=Contain` gives it, and otherwise the sum of all steps (src/stepmgr/stepmgr.c,
/// _internal_step_complete): then nodes on which the script and its steps ran at the same time
/// count twice.
struct JobEnergy {
  std::optional<WrittenEnergy> energy;  ///< each node at each moment once
  std::string remark;                   ///< why it is not that of the job's own line
};
JobEnergy energy_of(const SlurmJob& job);

}  // namespace parajoule::importers
