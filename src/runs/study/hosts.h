#pragma once

// A list of hosts, and the placement of a run's ranks on them.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace parajoule::study {

struct GivenHosts {
  std::vector<std::string> names;  ///< distinct, in their order
  bool slots = false;              ///< Some host was repeated, or had slots or other options.
};

/// Each argument of `--hosts` is a list, or a host file of Open MPI or MPICH. Throws Error{usage}
/// for what is no host, and Error{input} for a file that cannot be read.
GivenHosts given_hosts(const std::vector<std::string>& arguments);

/// Why these are not distinct host names or addresses; empty if they are.
std::string objection_to_hosts(const std::vector<std::string>& hosts);

/// Ranks are placed round-robin, so rank 0 is on the first host.
constexpr std::size_t host_of_rank(std::int64_t rank, std::size_t hosts) {
  return std::size_t(rank) % hosts;
}

/// "ranks 0, 3 on a; rank 1 on b; rank 2 on c".
std::string placement_text(std::int64_t ranks, const std::vector<std::string>& hosts);

}  // namespace parajoule::study
