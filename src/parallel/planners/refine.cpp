#include "parallel/planners/refine.h"

#include <algorithm>
#include <cmath>
#include <set>

namespace parajoule::planners {
namespace {

class Descent {
 public:
  Descent(const Costs& costs, Objective objective) : costs_(costs), objective_(objective) {}

  Plan from(const std::vector<Stage>& start) {
    best_ = {start};
    consider(start);
    // The work is bounded, because an evaluation grows with stages, microbatches and nodes.
    const std::size_t cuts = start.size() - 1;
    const std::size_t work =
        start.size() * (std::size_t(costs_.problem().microbatches) + start[0].devices.size());
    for (std::size_t turn = 0, in_vain = 0; in_vain < cuts && turn < 2000 / work; ++turn) {
      const Plan before = best_;
      const std::size_t left = turn % cuts;
      move_cut(before.stages, left);
      move_cut(with_device_moved(before.stages, left, left + 1), left);
      move_cut(with_device_moved(before.stages, left + 1, left), left);
      in_vain = best_.objective < before.objective ? 0 : in_vain + 1;
    }
    return best_;
  }

 private:
  void consider(const std::vector<Stage>& stages) {
    if (!costs_.fits(stages)) return;
    const double value = objective_(costs_.resources(stages), costs_.problem().microbatches);
    if (value < best_.objective * (1 - 1e-9)) best_ = {stages, value};
  }

  /// A cut that passes others pushes them along.
  void move_cut(const std::vector<Stage>& stages, std::size_t left) {
    constexpr std::size_t reach = 4;
    const std::size_t cut = stages[left].blocks.end,
                      last = stages.back().blocks.end - (stages.size() - 1 - left);
    for (std::size_t to = std::max(cut, left + 1 + reach) - reach;
         to <= std::min(cut + reach, last); ++to) {
      std::vector<Stage> moved = stages;
      for (std::size_t s = 0; s + 1 < moved.size(); ++s) {
        std::size_t& end = moved[s].blocks.end;
        if (s <= left) end = std::min(end, to + s - left);
        if (s >= left) end = std::max(end, to + s - left);
        moved[s + 1].blocks.begin = end;
      }
      consider(moved);
    }
  }

  static std::vector<Stage> with_device_moved(std::vector<Stage> stages, std::size_t from,
                                              std::size_t to) {
    Devices& own = stages[from].devices;
    std::size_t node = from < to ? own.size() - 1 : 0;
    while (own[node] == 0) node = from < to ? node - 1 : node + 1;
    --own[node];
    ++stages[to].devices[node];
    return stages;
  }

  const Costs& costs_;
  Objective objective_;
  Plan best_;
};

/// All ways to give the devices to stages with equally many blocks.
std::vector<std::vector<Stage>> every_placement(const Cluster& cluster, std::size_t blocks) {
  std::vector<std::vector<Stage>> all;
  for (std::size_t count = 2; count <= std::min(blocks, std::size_t(cluster.devices)); ++count) {
    std::set<std::vector<int>> seen;
    for (std::size_t code = 0; double(code) < std::pow(count, cluster.devices); ++code) {
      Plan plan;
      for (std::size_t s = 0; s < count; ++s)
        plan.stages.push_back(
            {{s * blocks / count, (s + 1) * blocks / count}, cluster.consecutive(0, 0)});
      for (std::size_t rank = 0, rest = code; int(rank) < cluster.devices; ++rank, rest /= count)
        ++plan.stages[rest % count].devices[rank / std::size_t(cluster.per_node)];
      if (!std::ranges::contains(plan.stages, 0, &Stage::replicas) &&
          seen.insert(plan.placement()).second &&
          (cluster.per_node > 1 || std::ranges::is_sorted(plan.placement())))
        all.push_back(plan.stages);
    }
  }
  return all;
}

}  // namespace

std::optional<Plan> refined(const Costs& costs, std::vector<Plan> starts, Objective objective) {
  const Problem& problem = costs.problem();
  Descent descent(costs, objective);
  std::vector<Plan> plans;
  double least = never;
  const auto descend = [&](const std::vector<Stage>& stages) {
    least = std::min(least, plans.emplace_back(descent.from(stages)).objective);
  };
  for (Plan& start : starts)
    start.objective = objective(costs.resources(start.stages), problem.microbatches);
  std::ranges::stable_sort(starts, {}, &Plan::objective);
  constexpr std::size_t few = 3;
  for (const Plan& start : starts)
    if (plans.size() < few)
      descend(start.stages);
    else
      plans.push_back(start);
  if (problem.cluster.devices <= 4)
    std::ranges::for_each(every_placement(problem.cluster, problem.blocks.size()), descend);
  if (least == never) return {};
  std::erase_if(plans, [&](const Plan& plan) { return plan.objective > tolerance * least; });
  return std::ranges::min(
      plans, {}, [](const Plan& plan) { return std::pair(plan.stages.size(), plan.objective); });
}

}  // namespace parajoule::planners
