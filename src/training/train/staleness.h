#pragma once

// How stale each rank's gradients were, for the record.

#include <string>
#include <utility>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/staleness.h"

namespace parajoule::train {

/// Collective. From what each rank has counted, `own`, the keys and values of the record's settings
/// `staleness.R.*`. Empty if no rank has counted any.
std::vector<std::pair<std::string, std::string>> staleness_settings(
    comm::Communicator& group, const std::vector<methods::Staleness>& own);

}  // namespace parajoule::train
