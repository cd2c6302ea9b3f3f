#include "parallel/schedule/timeline.h"

#include <algorithm>

namespace parajoule::schedule {

double Cost::of(Pass pass) const {
  if (pass == Pass::forward) return forward;
  if (pass == Pass::backward) return backward();
  return pass == Pass::input ? input : weights;
}

double Timeline::add(int rank, Action action, double ready, double duration) {
  std::vector<Entry>& row = ranks[std::size_t(rank)];
  const double begin = row.empty() ? ready : std::max(ready, row.back().end);
  row.push_back({action, begin, begin + duration});
  return row.back().end;
}

double Timeline::makespan() const {
  double end = 0;
  for (const auto& row : ranks)
    if (!row.empty()) end = std::max(end, row.back().end);
  return end;
}

double Timeline::bubble() const {
  double busy = 0;
  for (const auto& row : ranks)
    for (const Entry& entry : row) busy += entry.end - entry.begin;
  return busy > 0 ? std::max(0.0, 1 - busy / (makespan() * double(ranks.size()))) : 0;
}

Timeline timeline_of(const Schedule& schedule, Costs costs) {
  Timeline timeline;
  timeline.ranks.resize(schedule.rows().size());
  std::vector<double> ends(schedule.slots());
  for (const Action& action : schedule.sequence()) {
    const int rank = schedule.rank_of(action.stage);
    double ready = 0;
    if (const Action source = schedule.source_of(action); source.stage >= 0) {
      ready = ends[schedule.slot(source)];
      if (schedule.rank_of(source.stage) != rank)
        ready += costs[std::size_t(std::min(source.stage, action.stage))].transfer;
    }
    ends[schedule.slot(action)] =
        timeline.add(rank, action, ready, costs[std::size_t(action.stage)].of(action.pass));
  }
  return timeline;
}

}  // namespace parajoule::schedule
