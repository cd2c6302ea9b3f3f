#include "analysis/run/work.h"

#include <algorithm>

namespace parajoule::run {

std::string_view noun_of(WorkUnit unit) {
  if (unit == WorkUnit::token) return "token";
  return unit == WorkUnit::sample ? "sample" : "step";
}

double Work::count(WorkUnit unit) const {
  if (unit == WorkUnit::token) return tokens;
  return unit == WorkUnit::sample ? samples : steps;
}

WorkUnit Work::unit() const { return common_unit({this, 1}); }

Cost Work::cost_per(WorkUnit unit) const {
  return recurring.activities.total() * (1 / count(unit));
}

WorkUnit common_unit(std::span<const Work> runs) {
  for (const WorkUnit unit : {WorkUnit::token, WorkUnit::sample})
    if (std::ranges::all_of(runs, [&](const Work& run) { return run.count(unit) > 0; }))
      return unit;
  return WorkUnit::step;
}

Cost mean_cost_per(std::span<const Work> runs, WorkUnit unit) {
  Cost mean;
  for (const Work& run : runs) mean += run.cost_per(unit) * (1 / double(runs.size()));
  return mean;
}

double mean_count(std::span<const Work> runs, WorkUnit unit) {
  double mean = 0;
  for (const Work& run : runs) mean += run.count(unit) / double(runs.size());
  return mean;
}

}  // namespace parajoule::run
