#pragma once

// The control group in which a run's processes are: what of the machine is theirs.

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "base/quantity.h"
#include "metering/meter/open.h"

namespace parajoule::meter {

struct ControlGroup {
  std::string name;                  ///< `/system.slice/slurmstepd.scope/job_17`
  std::filesystem::path usage = {};  ///< the file with its processor time: `cpu.stat`
};

/// That of this process, of version 2 or else of version 1's controller `cpuacct`; of a Slurm job
/// the group of the whole job, for each of its tasks has one of its own. None where the process is
/// in the machine's own, with everything else.
std::optional<ControlGroup> own_control_group(const Options& options);

// A group has no more than any group around it: of each limit the tightest one on the way up counts
// (Linux, admin-guide/cgroup-v2, "Limits"; cgroup-v1/memory, "Hierarchy support"). A container may
// see no further than its own root.

/// How many processors' worth of time the control group of this process gets, if that is limited:
/// `cpu.max`, or `cpu.cfs_quota_us` of version 1.
std::optional<double> processor_limit(const Options& options);

/// How many bytes of memory it gets, if that is limited: `memory.max`, or `memory.limit_in_bytes`.
std::optional<double> memory_limit(const Options& options);

/// Processor time of all that is or was in a group, out of its `cpu.stat` or `cpuacct.usage`.
std::optional<base::Seconds> processor_time_in(std::string_view text);

}  // namespace parajoule::meter
