#pragma once

// Notices other programs that compute on an NVIDIA GPU.

#include <map>
#include <optional>
#include <set>

#include "base/quantity.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/nvml_library.h"

namespace parajoule::meter {

/// In a PID namespace the driver may list the host's process ids, which all look foreign. So unless
/// a process of the job is found on the GPU, only those that were there before the job are taken
/// for other programs, or those beyond the job's known number.
class Neighbours {
 public:
  /// `own_processes` is the number that the job has on the GPU from start to end. It is 0 for a job
  /// that has not begun yet.
  Neighbours(const NvmlLibrary& library, NvmlDevice device, int own_processes);

  JobProcesses& job() { return job_; }

  /// Looks again. The first look must come before the job trains. Where the driver does not tell
  /// which process works, all count but those that the first look found on an idle GPU.
  bool any_computes(base::Seconds now);

  /// Whether the last look found processes that may be others', idle or not.
  bool any_listed() const { return int(seen_.size()) > (recognised_ ? 0 : own_processes_); }

 private:
  struct Seen {
    base::Seconds since;
    bool at_first_look;
    bool presumed_to_work;
  };
  std::map<int, ProcessOwner> look(std::optional<std::set<int>>& working);

  const NvmlLibrary& library_;
  NvmlDevice device_;
  int own_processes_;
  JobProcesses job_;
  std::map<int, Seen> seen_;
  bool has_looked_ = false, recognised_ = false;
};

}  // namespace parajoule::meter
