#pragma once

// The events of one trace that the analysis needs, in 24 bytes each. The format is that of Kineto's
// output_json.cpp: an object with the array `traceEvents`, in no particular order.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/importers/trace_names.h"
#include "analysis/importers/trace_spans.h"

namespace parajoule::importers::kineto {

using NameId = std::uint32_t;  ///< a place in `Events::names`; 0 is the empty name
using Lane = std::uint16_t;    ///< a thread of the host, or a stream of a GPU

struct Event {
  Time begin = 0;
  float length = 0;
  NameId name = 0;
  std::uint32_t correlation = 0;  ///< A GPU's activity has that of the call that launched it.
  Lane lane = 0;
  Role role = Role::unused;

  Time end() const { return begin + Time(length); }
  Span span() const { return {begin, end()}; }
};

/// A vector would need twice the memory while it grows.
using EventList = std::deque<Event>;

/// What PyTorch 2.2 and later say about a kernel of NCCL.
struct CollectiveArguments {
  NameId name = 0, group = 0;
  int group_size = 0;
};

struct Events {
  std::optional<int> rank = {};
  int world_size = 0;  ///< 0 if unknown
  Time base_time = 0;  ///< since 1970; the events' times count from it
  std::map<int, std::string> gpu_models = {};
  bool has_python_stacks = false;
  bool has_foreign_accelerator = false;
  bool is_cut_off = false;
  bool lacks_events = false;  ///< It is cut off before the span with which Kineto ends the events.
  std::int64_t damaged_events = 0;
  bool has_damaged_header = false;

  std::deque<std::string> names = {""};
  // These are sorted by their lane, and then by their begin.
  EventList operations = {};  ///< without those that another one calls
  EventList scopes = {};      ///< all other named spans of the host
  // These are sorted by their begin.
  EventList steps = {};
  EventList transfers = {};                  ///< of gloo
  EventList blocking_calls = {};             ///< those of CUDA that may wait
  std::map<int, EventList> activities = {};  ///< by GPU

  EventList launches = {};                                        ///< sorted by correlation
  std::map<std::uint32_t, CollectiveArguments> collectives = {};  ///< by correlation

  /// Returns the operator that a thread is in at a moment, or else its innermost scope, or 0.
  NameId name_at(Lane lane, Time moment) const;
};

/// Returns those of `events`, which are sorted by lane and begin, that begin in `span` on `lane`.
std::ranges::subrange<EventList::const_iterator> beginning_in(const EventList& events, Lane lane,
                                                              Span span);

/// `next_block` gives the text piece by piece, and then an empty one. An event that is not JSON is
/// counted and skipped. Throws Error{input}, which names `path`, for other text, and past a limit.
Events parse_events(const std::function<std::string_view()>& next_block, const std::string& path);

}  // namespace parajoule::importers::kineto
