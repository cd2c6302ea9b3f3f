#pragma once

// The steps of a trace and their phases, on the host's clock.

#include <string>
#include <string_view>
#include <vector>

#include "analysis/importers/trace_events.h"

namespace parajoule::importers::kineto {

namespace phase {
inline constexpr std::string_view data_wait = "data_wait", forward = "forward",
                                  backward = "backward", update = "update",
                                  graph_replay = "graph_replay", inference = "inference",
                                  waiting = "exposed_communication", between_steps = "other";
inline constexpr std::string_view kernels = "kernels";  ///< if the host was not traced
}  // namespace phase

struct NamedSpan {
  std::string_view phase;
  Span span;
};

struct Steps {
  std::string_view source;               ///< as `store::TraceFacts::steps_from`
  std::optional<int> first_number = {};  ///< by the profiler's count
  Lane lane = 0;                         ///< the thread of the training loop
  std::vector<Span> spans = {};          ///< Each begins where the one before ends.
  std::vector<NamedSpan> phases = {};    ///< They fill the steps.
};

/// Returns the steps that end until `horizon`. There may be none.
Steps steps_of(const Events& events, Time horizon);

}  // namespace parajoule::importers::kineto
