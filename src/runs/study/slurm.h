#pragma once

// Runs as jobs of Slurm: their scripts, and what `squeue` says of them.

#include <compare>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "runs/study/study.h"

namespace parajoule::study {

struct Job {
  std::string study;
  std::filesystem::path start_in;
  std::filesystem::path folder;  ///< of the run, absolute
  std::int64_t ranks = 1;
  std::optional<std::string> idle = {};  ///< a shell command, once a node, before the run
  std::string train;                     ///< a shell command, once a rank
  bool resume = false;                   ///< a run that was stopped goes on as the same job
  bool starts_ranks = false;             ///< `train` is started once and sees to its ranks itself
  bool elastic = false;                  ///< the run goes on if a task or a node fails
  double data_fraction = 1;
  std::int64_t servers = 0;  ///< The last ranks are parameter servers, which need no GPU.
};

/// The words before a command that start it as `ranks` tasks, in a job that may be larger.
std::vector<std::string> step_words(const Slurm& slurm, std::int64_t ranks);

/// What sbatch is given for one run.
std::string job_script(const Slurm& slurm, const Job& job);

/// Runs that one job array can hold. Its tasks have numbers below the cluster's MaxArraySize, and a
/// run keeps its own number: task t is run `first` + t.
struct ArrayPart {
  std::int64_t ranks = 1;
  int first = 0;
  bool elastic = false;
  std::int64_t servers = 0;
  auto operator<=>(const ArrayPart&) const = default;
};
ArrayPart part_of(const Job& job, int max_array_size);

/// By the answer of `scontrol show config`; without one Slurm's default.
int max_array_size_in(std::string_view config);

/// How srun makes ranks known to each other, out of what `srun --mpi=list` prints: PMIx, which Open
/// MPI needs. Empty if it does not have it.
std::string mpi_in(std::string_view list);

/// The same for many runs of one part: each task runs the script `job` in the folder of its run.
/// All jobs are of one study.
std::string array_script(const Slurm& slurm, const std::vector<Job>& jobs, int first = 0);

/// `squeue` with this `--format` tells which runs wait or run.
inline constexpr std::string_view queue_format = "%K|%k";

/// The folders of the runs that are in the queue, out of what it prints.
std::set<std::filesystem::path> queued_in(std::string_view squeue);

}  // namespace parajoule::study
