#pragma once

// Slurm's lists of hosts, such as `gpu[01-03,07],fat1`.

#include <string>
#include <string_view>
#include <vector>

namespace parajoule::base {

constexpr std::size_t most_hosts = 4096, longest_host_name = 255;

/// The first `most_hosts` names, without blanks around them. Brackets that do not hold numbers and
/// ascending ranges stay in their name.
std::vector<std::string> hosts_in(std::string_view list);

}  // namespace parajoule::base
