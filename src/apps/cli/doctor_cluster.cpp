#include <fmt/format.h>

#include "apps/cli/doctor.h"

namespace parajoule::cli {

using State = Finding::State;

/// Only inside a job: elsewhere there is nothing to say.
Findings cluster_findings(const Patient& patient) {
  const auto job = patient.environment("SLURM_JOB_ID");
  if (!job) return {};
  const auto value = [&](std::string_view name) {
    return patient.environment(name).value_or("unknown");
  };
  const bool in_step = patient.environment("SLURM_STEP_ID").has_value();
  const std::string nodes = value("SLURM_JOB_NUM_NODES");
  Findings findings = {
      {State::ok, "Slurm",
       fmt::format("job {} on {} node{} ({}), {}", *job, nodes, nodes == "1" ? "" : "s",
                   value("SLURM_JOB_NODELIST"),
                   in_step ? "in a step started by srun" : "in the batch script")}};
  if (!in_step && nodes != "1" && nodes != "unknown")
    findings.push_back({State::worth_knowing, "Slurm",
                        "the batch script runs on the job's first node only, so a command that it "
                        "starts itself is metered there only",
                        "srun --ntasks-per-node=1 parajoule measure -- COMMAND"});
  if (!patient.environment("SLURM_CPUS_PER_TASK") && patient.processors.size() == 1)
    findings.push_back({State::worth_knowing, "Slurm",
                        "each task has one processor, because the job asked for no more",
                        "srun --cpus-per-task=N"});
  return findings;
}

}  // namespace parajoule::cli
