#pragma once

// Cuts the text of a trace into its events, with a bounded window of it in memory.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace parajoule::importers::kineto {

/// The members of an event, and of its `args`, as their text. A missing one is empty.
struct EventFields {
  std::string_view ph, cat, name, pid, tid, ts, dur;
  std::string_view correlation, collective, group_name, group_ranks, group_size;
};

struct TraceOutline {
  std::string json;  ///< the trace without its events
  bool is_cut_off = false;
  std::int64_t damaged_events = 0;
};

/// Calls `take` for each event. Control characters become blanks, because older versions of Kineto
/// write them into names. Throws as `parse_events`.
TraceOutline each_event(const std::function<std::string_view()>& next_block,
                        const std::function<void(const EventFields&)>& take,
                        const std::string& path);

}  // namespace parajoule::importers::kineto
