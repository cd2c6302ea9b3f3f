#pragma once

// The service of a rank that really runs.

#include <memory>

#include "parallel/comm/service.h"
#include "parallel/comm/switchboard.h"

namespace parajoule::comm {

/// A thread that shares the rank's switchboard, which outlives it, and speaks through `group`.
std::unique_ptr<Service> service_thread(Switchboard& board, std::unique_ptr<Communicator> group);

}  // namespace parajoule::comm
