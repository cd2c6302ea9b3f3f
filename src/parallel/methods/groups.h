#pragma once

// Groups of ranks that train synchronously, and count as one rank of a local method. Each rank runs
// the method on its own part of the weights, with its peers in the other groups.

#include <cstdint>
#include <memory>
#include <string>

#include "base/settings.h"
#include "parallel/methods/catalog.h"

namespace parajoule::methods {

/// What each rank of a group holds.
enum class InGroup : std::uint8_t { replicas, shards };

/// Throws Error{usage} with the reason if the method cannot run across such groups.
void check_groups(const Entry& method, const base::Settings& settings, InGroup members);

/// A line for the user if the compression's result depends on the shards; else nothing.
std::string note_on_shards(const Entry& method, const base::Settings& settings);

/// Whether the method has an option `group_size` of its own, which a bare `--set` then means.
bool has_own_group_size(const Entry& method);

/// Throws Error{usage} with the reason if `make_in_groups` cannot run with so many ranks.
void check_group_size(const Entry& method, const base::Settings& settings, int group_size,
                      int ranks);

/// The method across groups of so many consecutive ranks, each of which holds the whole model. A
/// size of 1 gives the method itself. With another, no step is local.
std::unique_ptr<Method> make_in_groups(const Entry& method, comm::Communicator& world,
                                       const base::Settings& settings, int group_size);

}  // namespace parajoule::methods
