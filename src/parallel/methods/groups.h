#pragma once

// Groups of ranks that train synchronously, and count as one rank of a local method. Each rank runs
// the method on its own part of the weights, with its peers in the other groups.

#include <cstdint>

#include "base/settings.h"
#include "parallel/methods/catalog.h"

namespace parajoule::methods {

/// What each rank of a group holds.
enum class InGroup : std::uint8_t { replicas, shards };

/// Throws Error{usage} with the reason if the method cannot run across such groups.
void check_groups(const Entry& method, const base::Settings& settings, InGroup members);

}  // namespace parajoule::methods
