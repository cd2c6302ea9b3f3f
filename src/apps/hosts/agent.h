#pragma once

// `parajoule sweep --join`: a host that starts the ranks that the first host asks for.

#include <string>

#include "parallel/comm/rendezvous/contact.h"

namespace parajoule::hosts {

/// Serves the study at `first` until it ends, and returns its exit status. `name` is this machine
/// in the list of hosts; if it is empty, the first host finds that out.
int join_study(const comm::Contact& first, const std::string& name);

}  // namespace parajoule::hosts
