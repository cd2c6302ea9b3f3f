#pragma once

// The runs of a study as jobs of Slurm.

#include <filesystem>
#include <string>

#include "runs/study/program.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Without `mpi` in the study: PMIx, if this cluster has it. Else it says what to do if the ranks
/// do not find each other with Slurm's default.
void choose_mpi(study::Slurm& slurm);

/// Submits what is neither done nor in the queue. Throws Error{environment} with Slurm's own words
/// if it refuses.
int submit(const study::Study& study, const std::string& experiment, study::Program& program);

/// Submits one script, whose job writes into `folder`, unless that job is in the queue already.
/// Says which of the two it was.
std::string submitted(const std::filesystem::path& script, const std::filesystem::path& folder);

/// The scripts that would be submitted, as text.
std::string scripts_text(const study::Study& study, const study::Program& program);

}  // namespace parajoule::cli
