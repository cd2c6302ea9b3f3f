#include "parallel/schedule/timeline.h"

#include <algorithm>
#include <utility>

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

std::vector<Row> arrivals_of(const Schedule& schedule, Costs costs, int rank) {
  // The sequence breaks ties, so that an action never comes before one that it depends on.
  std::vector<std::pair<double, std::size_t>> turns(schedule.slots());
  const Timeline timeline = timeline_of(schedule, costs);
  for (const auto& row : timeline.ranks)
    for (const Timeline::Entry& entry : row) turns[schedule.slot(entry.action)].first = entry.end;
  for (std::size_t index = 0; const Action& action : schedule.sequence())
    turns[schedule.slot(action)].second = index++;
  const auto turn = [&](Action action) { return turns[schedule.slot(action)]; };
  const auto sent = [&](Action action) { return turn(schedule.source_of(action)); };

  const Row& own = schedule.rows()[std::size_t(rank)];
  Row receivers = own;
  std::erase_if(receivers, [&](Action action) {
    const int source = schedule.source_of(action).stage;
    return source < 0 || schedule.rank_of(source) == rank;
  });
  std::ranges::sort(receivers, {}, sent);
  std::vector<Row> arrivals(own.size());
  for (std::size_t at = 0; const Action& action : receivers) {
    while (turn(own[at]) < sent(action)) ++at;
    arrivals[at].push_back(action);
  }
  return arrivals;
}

}  // namespace parajoule::schedule
