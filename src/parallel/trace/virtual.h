#pragma once

// A problem in virtual time.

#include "parallel/trace/clock.h"
#include "parallel/trace/problem.h"
#include "parallel/virtual_time/options.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::trace {

/// Of the rank that runs in `world`, which outlives it.
Clock clock_of(virtual_time::World& world);

/// Ranks whose transfers take what the problem's link says, and whose vector operations take no
/// time; all on one node if `ranks_per_node` is none.
virtual_time::Options virtual_options(const Problem& problem, std::optional<int> ranks_per_node);

}  // namespace parajoule::trace
