#pragma once

// NCCL's environment variables. It reads them once, so they must be set before its first use.

#include <string>
#include <vector>

namespace parajoule::comm::nccl {

/// The variables NCCL_* of this process that hold for other hosts too, for `adopt_variables`.
std::string shared_variables();
/// Sets those that this process does not have.
void adopt_variables(const std::string& shared);

/// Makes NCCL's sockets use the interface `name`, which has the numeric `address`, unless a
/// variable or one of NCCL's configuration files names an interface.
void prefer_interface(const std::string& name, const std::string& address);

/// What the user of several ranks on so many nodes must know.
std::vector<std::string> warnings(int nodes);

}  // namespace parajoule::comm::nccl
