#pragma once

// Notices other programs that compute on an NVIDIA GPU.

#include <chrono>
#include <map>
#include <optional>
#include <set>

#include "base/quantity.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/nvml_library.h"

namespace parajoule::meter {

/// In a PID namespace the driver may list the host's process ids, which all look foreign. So unless
/// a process of the job is found on the GPU, only those that were there before the job are taken
/// for other programs, or those beyond the job's known number. NVIDIA's open kernel modules instead
/// leave other namespaces' processes out of the list (_gpuConvertPid in gpu_rmapi.c). Such a hidden
/// neighbour shows by work that no listed process explains.
class Neighbours {
 public:
  /// `own_processes` is the number that the job has on the GPU from start to end. It is 0 for a job
  /// that has not begun yet.
  Neighbours(const NvmlLibrary& library, NvmlDevice device, int own_processes);

  JobProcesses& job() { return job_; }

  /// Looks again. The first look must come before the job trains, while its processes wait. Where
  /// the driver does not tell which process works, all count but those that the first look found on
  /// an idle GPU. If the first look suspects a hidden neighbour, it takes until 1.2 s after
  /// construction.
  bool any_computes(base::Seconds now);

  /// Whether the job has a process on the GPU, and the GPU is not idle; none if the driver lists no
  /// processes.
  std::optional<bool> job_computes();

  /// Whether the last look found processes that may be others', idle or not.
  bool any_listed() const { return int(seen_.size()) > (recognised_ ? 0 : own_processes_); }

 private:
  struct Seen {
    base::Seconds since;
    bool at_first_look;
    bool presumed_to_work;
  };
  std::map<int, ProcessOwner> look(std::optional<std::set<int>>& working);
  void look_for_hidden();
  bool hidden_computes(const std::optional<std::set<int>>& working, std::size_t listed,
                       base::Seconds now);

  const NvmlLibrary& library_;
  NvmlDevice device_;
  int own_processes_;
  JobProcesses job_;
  std::map<int, Seen> seen_;
  std::chrono::steady_clock::time_point made_at_ = std::chrono::steady_clock::now();
  /// The ids of the hidden processes that worked before the job; none of them if the driver does
  /// not tell them.
  std::optional<std::set<int>> hidden_;
  std::optional<base::Seconds> unexplained_since_;  ///< More processes work than are listed.
  bool has_looked_ = false, recognised_ = false;
};

}  // namespace parajoule::meter
