// Z. Luo et al., "Efficient Pipeline Planning for Expedited Distributed DNN Training", INFOCOM
// 2022, arXiv:2204.10562. Stages and the channels between them are resources. One that is free
// takes the earliest microbatch that is ready for it, backward before forward.
#include <functional>
#include <queue>
#include <tuple>

#include "parallel/schedule/catalog.h"

namespace parajoule::schedule {

/// Microbatches keep their order, so a resource only needs to count them.
Timeline list_schedule(Costs costs, int microbatches) {
  const std::size_t count = 2 * costs.size() - 1;
  std::vector<std::vector<double>> forward(count), backward(count);  // the ends, by resource
  Timeline timeline;
  timeline.ranks.resize(count);
  // At equal times channels go first, since one that takes no time delivers at once.
  using Event = std::tuple<double, bool, std::size_t>;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events;
  const std::vector<double> loaded(static_cast<std::size_t>(microbatches));
  for (events.emplace(0, true, 0); !events.empty();) {
    const auto [now, is_stage, at] = events.top();
    events.pop();
    if (!timeline.ranks[at].empty() && timeline.ranks[at].back().end > now) continue;
    const auto ready = [now = now](const auto& source, const auto& own) {
      return own.size() < source.size() && source[own.size()] <= now;
    };
    const bool back = ready(at + 1 < count ? backward[at + 1] : forward[at], backward[at]);
    if (!back && !ready(at > 0 ? forward[at - 1] : loaded, forward[at])) continue;
    std::vector<double>& ends = (back ? backward : forward)[at];
    const Action action{int(at / 2), back ? Pass::backward : Pass::forward, int(ends.size())};
    const Cost& cost = costs[at / 2];
    ends.push_back(
        timeline.add(int(at), action, now, is_stage ? cost.of(action.pass) : cost.transfer));
    for (const std::size_t woken : {at, back ? at - 1 : at + 1})
      if (woken < count) events.emplace(ends.back(), woken % 2 == 0, woken);
  }
  return timeline;
}

Order spp() {
  const auto rows = [](Size size, Costs costs) {
    const Timeline timeline = list_schedule(costs, size.microbatches);
    return each_rank(size, [&](int rank) {
      Row row;
      for (const Timeline::Entry& entry : timeline.ranks[2 * std::size_t(rank)])
        row.push_back(entry.action);
      return row;
    });
  };
  return {"spp", "a list schedule: no rank idles while it has work", rows};
}

}  // namespace parajoule::schedule
