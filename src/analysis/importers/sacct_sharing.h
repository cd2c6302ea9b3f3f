#pragma once

// Which jobs ran on a node at the same time. Slurm gives each of them the energy of the whole node
// (sacct(1), ConsumedEnergy).

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantity.h"

namespace parajoule::importers {

struct Allocation {
  std::size_t job;
  std::string cluster;
  std::string node_list;  ///< `gpu[01-03,07],fat1`
  base::Seconds begin, end;
};

/// How many hosts a list such as `gpu[01-03,07],fat1` has; none if it has none, or too many to
/// list.
std::optional<std::size_t> count_hosts(std::string_view node_list);

/// For each job that shared a node, one of the jobs that it shared it with.
std::map<std::size_t, std::size_t> sharing_jobs(std::vector<Allocation> allocations);

}  // namespace parajoule::importers
