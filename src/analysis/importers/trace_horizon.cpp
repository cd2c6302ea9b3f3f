// How much of a trace that is cut off is complete. Kineto writes the host's threads one after the
// other, in any order. CUDA's calls and the GPU's activities follow, buffer by buffer, and the last
// buffer may be from the middle of the trace. So a cut leaves holes, which look like idle time.

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "analysis/importers/trace_rank.h"

namespace parajoule::importers::kineto {
namespace {

constexpr Time never = std::numeric_limits<Time>::max();

/// Returns the first launch that lacks its activity, or is followed by one that is itself missing.
/// The last launch counts as such.
Time first_unpaired_launch(const Events& events) {
  const EventList& launches = events.launches;
  if (launches.empty()) return 0;
  Time first = launches.back().begin;
  std::vector<bool> has_activity(launches.size());
  for (const auto& [gpu, activities] : events.activities)
    for (const Event& activity : activities) {
      const auto calls =
          std::ranges::equal_range(launches, activity.correlation, {}, &Event::correlation);
      std::fill_n(has_activity.begin() + (calls.begin() - launches.begin()), calls.size(), true);
      if (calls.empty() && calls.begin() != launches.begin())
        first = std::min(first, std::prev(calls.begin())->begin);
    }
  for (std::size_t i = 0; i < launches.size(); ++i)
    if (!has_activity[i]) first = std::min(first, launches[i].begin);
  return first;
}

/// Other operators, such as `aten::to`, need not launch anything.
bool always_launches(std::string_view operation) {
  const std::string_view kind = kind_of(operation);
  return kind == "matrix products" || kind == "convolutions" || kind == "attention";
}

/// A lost buffer may have held both a launch and its kernel, which leaves only their operator.
Time first_operator_without_launch(const Events& events) {
  std::vector<std::pair<Lane, Time>> launches;
  for (const Event& launch : events.launches) launches.emplace_back(launch.lane, launch.begin);
  std::ranges::sort(launches);
  std::set<NameId> harmless;
  Time first = never;
  for (const Event& operation : events.operations) {
    if (operation.begin >= first || harmless.contains(operation.name)) continue;
    const auto next =
        std::ranges::lower_bound(launches, std::pair(operation.lane, operation.begin));
    if (next != launches.end() && *next <= std::pair(operation.lane, operation.end())) continue;
    if (always_launches(events.names[operation.name]))
      first = operation.begin;
    else
      harmless.insert(operation.name);
  }
  return first;
}

}  // namespace

Time horizon_on_host(const Events& events) {
  // CUDA's calls come after all operators.
  if (!events.lacks_events || (!events.steps.empty() && !events.launches.empty())) return never;
  Time horizon = 0;
  for (const Event& event : events.operations)
    if (events.steps.empty() || event.lane == events.steps.front().lane)
      horizon = std::max(horizon, event.begin);
  return horizon;
}

Time horizon_on_gpu(const Events& events) {
  if (!events.lacks_events) return never;
  return std::min(first_unpaired_launch(events), first_operator_without_launch(events));
}

bool may_lack_other_lanes(const Events& events) {
  return events.lacks_events &&
         (!events.gpu_models.empty() || !events.launches.empty() || events.world_size > 1 ||
          !events.transfers.empty() ||
          std::ranges::contains(events.scopes, Role::collective_call, &Event::role));
}

}  // namespace parajoule::importers::kineto
