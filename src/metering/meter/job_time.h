#pragma once

// The processor time of a job's own processes, whatever else runs on its node.

#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/kernel_file.h"

namespace parajoule::meter {

/// A process counts from its start, or from the first look after it has joined the job. It stays in
/// the job when its parent ends. Its time after the last look counts if a process of the job waits
/// for it, and so do processes that no look has seen. One thread at a time may use it.
class JobTime {
 public:
  /// Takes the first look, which is the slow one, so that it delays no round of the sampler.
  JobTime(std::filesystem::path proc, std::shared_ptr<const JobProcesses> job);

  /// Returns the time since construction. Calls in one round of the sampler share a look.
  std::variant<base::Seconds, Failure> read(base::Seconds now);

 private:
  struct Seen {
    int parent = 0;
    bool in_job = false;
    base::Seconds own_time{0}, reaped_time{0};
  };
  using Table = std::map<int, Seen>;

  Table look(const std::vector<int>& ids);
  bool belongs_to_job(int process, const Table& table) const;
  base::Seconds time_until(const Table& table) const;
  bool has_heir_in_job(int ended, const Table& table) const;

  std::filesystem::path proc_;
  std::shared_ptr<const JobProcesses> job_;
  std::set<int> roots_;
  Table last_;
  std::optional<base::Seconds> looked_at_;  ///< by `read`
  base::Seconds total_{0};
};

}  // namespace parajoule::meter
