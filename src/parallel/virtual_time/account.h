#pragma once

// What a rank has done with its time.

#include <algorithm>

#include "base/quantity.h"
#include "parallel/comm/communicator.h"
#include "parallel/virtual_time/options.h"

namespace parajoule::virtual_time {

/// Of one rank, when a world has run.
struct Account {
  base::Seconds finished{0};      ///< when the rank came to its end
  base::Seconds computing{0};     ///< spent, and in vector operations
  base::Seconds waited{0};        ///< in the communicator with nothing to compute: exposed
  base::Seconds transferring{0};  ///< while at least one transfer of this rank was under way
  base::Seconds both{0};          ///< of these two at once
  comm::Communicator::Traffic traffic = {};

  /// idle for all of `until`, and on top of it what computing and transferring add: where they
  /// overlap, both, as far as the device may.
  base::Joules energy(const Device& device, base::Seconds until) const {
    const base::Watts computes = device.compute - device.idle;
    const base::Watts transfers = device.communicate - device.idle;
    const base::Watts most = device.limit.value_or(std::max(device.compute, device.communicate));
    const base::Watts together = std::min(computes + transfers, most - device.idle);
    return device.idle * until + computes * (computing - both) + transfers * (transferring - both) +
           together * both;
  }
};

}  // namespace parajoule::virtual_time
