#pragma once

// One run in two logs: Slurm counts what a job's whole nodes took, and a log of GPUs has their part
// of it. That is one run, not two.

#include <map>
#include <string>
#include <vector>

#include "analysis/run/facts.h"
#include "analysis/show/report/terms.h"

namespace parajoule::report {

/// What finds a run's other log.
struct Log {
  double begin = 0;  ///< seconds since 1970; 0: not known
  double end = 0;
  bool whole_nodes = false;  ///< its energy is that of whole nodes
  bool imported = true;      ///< from another tool, which knows nothing but energy and time
  std::string name = {};     ///< of the run
  std::string job = {};      ///< Slurm's number for it, if it is known
  std::string failed = {};   ///< how it ended, if it did not end as done
  std::string id = {};
};
Log log_of(const run::RunFacts& run, base::Seconds length);

/// By run, as `Point::behind` begins with it.
using Logs = std::map<std::string, Log>;

/// Logs that something is to be said of, by their runs.
struct JoinedLogs {
  std::vector<std::string> of_failed = {};  ///< of a job that did not end as done
  std::vector<std::string> ambiguous = {};  ///< more than one job can be theirs
};

/// Puts the energy of logs of devices into that of the job that they were made in: as a part of it,
/// `Point::kinds`. A log belongs to a job if it lies within the job's time and fills most of it, if
/// it has neither more devices nor more energy, and if no other job could have it; a log that has
/// the job's number, or is named after it, belongs to that job alone. A run of ours stays what it
/// is, and the job's energy becomes that of its nodes.
JoinedLogs join_logs(const Logs& logs, std::vector<Point>& rows);

}  // namespace parajoule::report
