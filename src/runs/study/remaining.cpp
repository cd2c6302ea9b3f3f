#include "runs/study/remaining.h"

#include <map>

namespace parajoule::study {
namespace {

struct Sum {
  Cost cost = {};
  double runs = 0;

  void add(const Cost& more) {
    cost.time += more.time;
    cost.energy += more.energy;
    ++runs;
  }
  Cost mean() const { return {cost.time / runs, base::Joules{cost.energy.value / runs}}; }
};

}  // namespace

std::optional<Cost> remaining(const std::vector<Spent>& runs) {
  Sum all, beside;
  std::map<std::size_t, Sum> configurations;
  for (const Spent& run : runs) {
    if (run.beside) beside.add({*run.beside, {}});
    if (run.cost) {
      all.add(*run.cost);
      configurations[run.configuration].add(*run.cost);
    }
  }
  if (all.runs == 0) return {};
  Sum left;
  for (const Spent& run : runs)
    if (!run.cost) {
      const auto known = configurations.find(run.configuration);
      left.add(known == configurations.end() ? all.mean() : known->second.mean());
      if (beside.runs > 0) left.cost.time += beside.mean().time;
    }
  return left.cost;
}

}  // namespace parajoule::study
