#pragma once

// Asking Slurm where rank 0 is, in the cases in which its variables do not say so.

#include <functional>
#include <string>
#include <vector>

namespace parajoule::trainer {

struct SlurmQueries {
  std::function<bool(const std::string& name)> resolves;
  /// The output of one of Slurm's commands; empty if it is not installed.
  std::function<std::string(const std::vector<std::string>& words)> output_of;
};

SlurmQueries real_slurm();

/// The node that runs task 0 of `step`, "JOB.STEP". SLURM_STEP_NODELIST is sorted, whatever the
/// order of the tasks. Throws Error{environment} if Slurm does not tell.
std::string node_of_first_task(const std::string& step, const SlurmQueries& slurm);

/// The node's name if it resolves, which spares the controller a request from each task; else its
/// NodeAddr. Throws Error{environment} if Slurm does not tell.
std::string address_of_node(const std::string& node, const SlurmQueries& slurm);

}  // namespace parajoule::trainer
