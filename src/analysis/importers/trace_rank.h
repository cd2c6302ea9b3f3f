#pragma once

// One rank's trace, reduced to what the run needs. Times are on the GPU's clock if there is one.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/importers/old_run.h"
#include "analysis/importers/trace_steps.h"
#include "metering/store/trace_facts.h"

namespace parajoule::importers::kineto {

struct Collective {
  Span span;
  std::size_t step;         ///< in which the host started it
  std::string_view name;    ///< as `collective_name` gives it
  std::uint64_t group = 0;  ///< a hash of its process group; 0 if unknown
  int group_size = 0;
};

struct RankTrace {
  std::string path;
  std::optional<int> rank = {};
  int world_size = 0;
  std::optional<int> gpu = {};
  std::string_view library = {};
  std::vector<std::string> warnings = {};
  bool has_only_step_times = false;  ///< It is cut off, and each step may lack events.

  Time base_time = 0;
  Steps steps = {};
  Spans exposed = {};  ///< It only communicates.
  std::vector<Collective> collectives = {};
  std::optional<Time> first_send = {};  ///< to a single rank
  bool sends_before_receiving = false;
  store::TraceFacts facts = {};  ///< Its lists are complete, and not sorted.

  Span loop() const { return {steps.spans.front().begin, steps.spans.back().end}; }
  /// Returns the nanoseconds from 1970 to its first step.
  Time start() const { return base_time + loop().begin; }
};

/// Sums of times by name.
class Tally {
 public:
  void add(NameId name, Time time) {
    store::TraceItem& item = items_[name];
    item.time += seconds_of(time);
    ++item.count;
  }
  /// Each item has `kind`, or if that is empty the kind of its name.
  std::vector<store::TraceItem> items(const Events& events, std::string_view kind = {}) const;

 private:
  std::map<NameId, store::TraceItem> items_;
};

/// Throws Error{input} if the trace has no complete step.
RankTrace reduce(const Events& events, const std::string& path);  // trace_rank.cpp

/// Returns the moment up to which the loop's thread is in the trace.
Time horizon_on_host(const Events& events);  // trace_horizon.cpp
/// Returns the host's moment up to which all launches and their activities are in the trace.
Time horizon_on_gpu(const Events& events);
/// Whether a trace without a GPU's activities may have lost events of a GPU or of other ranks.
bool may_lack_other_lanes(const Events& events);

/// Sets the steps and all that follows from them. Returns without any if none is complete.
void reduce_on_gpu(const Events& events, RankTrace& trace);  // trace_gpu.cpp

/// Adds a collective that the host began at `started`, if that is within its `steps`.
void add_collective(Collective collective, Time started, const Steps& steps, RankTrace& trace);

/// Sets `first_send` on the host's clock, and `sends_before_receiving`.
void find_first_send(const Events& events, RankTrace& trace);

struct Matching {
  std::int64_t collectives = 0;
  std::vector<store::TraceRank> ranks = {};  ///< empty if nothing matches
  /// Each rank's waiting for one whose first step began later. That does not recur, and is often
  /// owed to the profiler's own start, so it belongs neither to the loop nor to `ranks`.
  std::vector<Time> start_waits = {};
};

/// `shifts` bring the ranks' times to a common origin, and are corrected to align the clocks.
Matching match_collectives(std::span<const RankTrace> ranks,
                           std::span<Time> shifts);  // trace_collectives.cpp

/// `ranks` are sorted, and each has its number.
OldRun run_of(std::span<const RankTrace> ranks);  // trace_run.cpp

}  // namespace parajoule::importers::kineto
