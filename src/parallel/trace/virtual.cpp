#include "parallel/trace/virtual.h"

namespace parajoule::trace {

Clock clock_of(virtual_time::World& world) {
  return {.now = [&world] { return world.now(); },
          .spend = [&world](base::Seconds time) { world.spend(time); }};
}

virtual_time::Options virtual_options(const Problem& problem, std::optional<int> ranks_per_node) {
  const virtual_time::Link link{.latency = problem.link.latency,
                                .bytes_per_second = problem.link.bytes_per_second};
  return {.ranks_per_node = ranks_per_node, .node = link, .network = link};
}

}  // namespace parajoule::trace
