#pragma once

// The service of a rank in virtual time.

#include <memory>

#include "parallel/comm/communicator.h"
#include "parallel/virtual_time/kernel.h"

namespace parajoule::virtual_time {

/// A fiber with a clock of its own beside the rank `owner`, which speaks through `group`. What it
/// sends counts as the rank's traffic; what it computes takes none of the rank's time.
std::unique_ptr<comm::Service> service_fiber(Runner& owner,
                                             std::unique_ptr<comm::Communicator> group);

}  // namespace parajoule::virtual_time
