#include "runs/launch/surroundings.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "metering/measure/job.h"

namespace parajoule::launch {
namespace {

std::optional<int> whole(const Environment& environment, std::string_view name) {
  return base::leading_number<int>(environment(name).value_or(""));
}

std::string pmix_remedy(int tasks) {
  return fmt::format(
      "start it with `srun --mpi=pmix -n {} parajoule train ...` (`srun --mpi=list` shows what "
      "this Slurm has), or without srun, from the batch script itself",
      tasks);
}

std::optional<Place> under_mpirun(const Environment& environment) {
  const auto rank = whole(environment, "OMPI_COMM_WORLD_RANK");
  const auto ranks = whole(environment, "OMPI_COMM_WORLD_SIZE");
  if (!rank || !ranks) return {};
  return Place{.starter = "mpirun",
               .rank = *rank,
               .ranks = *ranks,
               .remedy = "start it with the mpirun of the MPI that parajoule was built with"};
}

/// A batch script has SLURM_PROCID too; only a step that srun started has a number of tasks. One of
/// a single task (`srun --pty bash`) is where a person works.
std::optional<Place> under_srun(const Environment& environment) {
  const auto rank = whole(environment, "SLURM_PROCID");
  const auto tasks = whole(environment, "SLURM_STEP_NUM_TASKS");
  if (!rank || !tasks || *tasks < 2 || !environment("SLURM_STEP_ID")) return {};
  return Place{.starter = "srun",
               .rank = *rank,
               .ranks = *tasks,
               .remedy = pmix_remedy(*tasks),
               .mpi = environment("PMIX_RANK") || environment("PMI_RANK") || environment("PMI_FD")};
}

/// MPICH's and Intel's process managers, also within a Slurm job.
std::optional<Place> under_hydra(const Environment& environment) {
  const auto pmi = measure::pmi_task_in(environment);
  if (!pmi) return {};
  return Place{.starter = "mpiexec",
               .rank = pmi->rank,
               .ranks = pmi->ranks,
               .remedy = "start it with the mpiexec of the MPI that parajoule was built with"};
}

/// torchrun, and what starts processes as it does.
std::optional<Place> by_variables(const Environment& environment) {
  const auto rank = whole(environment, "RANK");
  const auto ranks = whole(environment, "WORLD_SIZE");
  const auto text = environment("RANK");
  if (!text || !ranks || *ranks < 2) return {};
  if (constexpr int most = 1 << 20; *ranks > most)
    throw base::Error(base::Fault::environment,
                      fmt::format("WORLD_SIZE={}: must be at most {}", *ranks, most));
  if (!rank || *rank < 0 || *rank >= *ranks)
    throw base::Error(base::Fault::environment,
                      fmt::format("RANK={}: with WORLD_SIZE={} it must be from 0 to {}", *text,
                                  *ranks, *ranks - 1));
  if (!environment("MASTER_PORT") && !environment("PARAJOULE_PORT"))
    throw base::Error(
        base::Fault::environment,
        fmt::format("RANK and WORLD_SIZE are set, as torchrun does, but MASTER_PORT "
                    "is not; set it and MASTER_ADDR, or unset both and use --ranks {}",
                    *ranks));
  return Place{.starter = environment("TORCHELASTIC_RUN_ID") ? "torchrun" : "WORLD_SIZE",
               .rank = *rank,
               .ranks = *ranks,
               .remedy = "",
               .mpi = false};
}

/// Its workers inherit the variables of the srun or mpirun that started torchrun itself.
bool within_torchrun(const Environment& environment) {
  return environment("TORCHELASTIC_RUN_ID") && whole(environment, "WORLD_SIZE") > 1;
}

}  // namespace

bool speaks_for_all(const Environment& environment) {
  if (within_torchrun(environment)) return whole(environment, "RANK").value_or(0) == 0;
  if (const auto rank = whole(environment, "OMPI_COMM_WORLD_RANK")) return *rank == 0;
  if (const auto pmi = measure::pmi_task_in(environment)) return pmi->rank == 0;
  for (const auto name : {"SLURM_PROCID", "PMI_RANK"}) {
    if (const auto rank = whole(environment, name)) return *rank == 0;
  }
  return true;
}

int most_on_a_node(const Environment& environment, int ranks) {
  const auto nodes = whole(environment, "SLURM_JOB_NUM_NODES");
  const auto slots = environment("SLURM_TASKS_PER_NODE");
  if (!nodes || *nodes < 2 || !slots) return ranks;
  int most = (ranks + *nodes - 1) / *nodes;  // of more ranks than slots
  for (const int tasks : measure::tasks_of_nodes(*slots)) most = std::max(most, tasks);
  return std::min(most, ranks);
}

std::optional<Place> place_in(const Environment& environment) {
  if (within_torchrun(environment)) return by_variables(environment);
  for (const auto place : {under_mpirun, under_hydra}) {
    if (auto found = place(environment)) return found;
  }
  auto task = under_srun(environment);
  if (task && task->mpi) return task;
  // Scripts for PyTorch often copy Slurm's numbers to RANK and WORLD_SIZE.
  if (task && whole(environment, "WORLD_SIZE").value_or(task->ranks) == task->ranks) return task;
  auto found = by_variables(environment);
  return found ? found : task;
}

}  // namespace parajoule::launch
