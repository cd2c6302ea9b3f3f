// A state of the search has stages for the first j blocks on m devices, and one last stage for the
// rest. It is extended by splitting that stage, with each of the three placements.
//
// The paper keeps the state with the least latency for each j and m. That latency is often decided
// by the last stage, which will be split anyway. So we also keep the state with the fastest first
// stages, and the one whose memory allows most further stages.
#include "parallel/planners/dapple.h"

#include <algorithm>
#include <array>
#include <utility>

#include "parallel/planners/refine.h"
#include "parallel/schedule/catalog.h"

namespace parajoule::planners::dapple {

Devices place(Policy policy, const Devices& all, const Devices& free, int count) {
  Devices taken(all.size());
  for (const bool fresh : {policy == Policy::fresh_first, policy != Policy::fresh_first})
    for (int before = 0; std::exchange(before, count) != count;)
      for (std::size_t node = 0; node < all.size() && count > 0; ++node) {
        if ((free[node] == all[node]) != fresh) continue;
        const int more =
            std::min(free[node] - taken[node], policy == Policy::scatter_first ? 1 : count);
        taken[node] += more;
        count -= more;
      }
  return taken;
}

double latency(const std::vector<Resource>& resources, int microbatches) {
  const auto steady = [&](std::size_t s) {
    return (microbatches - 1) * resources[s].passes.both();
  };
  std::size_t pivot = resources.size() - 1;
  double between = 0;
  for (std::size_t s = pivot; s-- > 0;) {
    if (steady(s) > steady(pivot) + between) pivot = s;
    between = s == pivot ? 0 : between + resources[s].passes.both();
  }
  double warm_up = 0, ending = 0, earlier = 0;
  for (std::size_t s = 0; s <= pivot; ++s) {
    warm_up += resources[s].passes.forward;
    ending = std::max(ending, resources[s].ending) + resources[s].passes.backward;
  }
  for (std::size_t s = pivot + 1; s < resources.size(); ++s) {
    earlier += resources[s].passes.backward;
    ending = std::max(ending, resources[s].ending - earlier);
  }
  return warm_up + steady(pivot) + ending;
}

double makespan(const std::vector<Resource>& resources, int microbatches) {
  std::vector<schedule::Cost> costs;
  for (const Resource& each : resources)
    costs.push_back({each.passes.forward, each.passes.backward, 0});
  const auto made = schedule::one_f_one_b().make({int(costs.size()), microbatches}, costs);
  return end_of(timeline_of(made, costs), resources);
}

namespace {

class Search {
 public:
  explicit Search(const Problem& problem)
      : problem_(problem),
        costs_(problem),
        grid_(costs_.grid(3072)),
        all_(problem.cluster.consecutive(0, problem.cluster.devices)),
        states_(grid_.blocks.size(), std::vector<Kept>(grid_.devices.size())),
        best_(grid_.blocks.size()) {}

  std::optional<Plan> run() {
    try_even_stages();
    const State start{.free = all_, .room = problem_.cluster.devices};
    extend(start, 0, 0);
    for (std::size_t j = 1; j + 1 < grid_.blocks.size(); ++j)
      for (std::size_t m = 1; m + 1 < grid_.devices.size(); ++m) {
        const Kept& kept = states_[j][m];
        for (const State& state : kept)
          if (state.scores[1] < bound_ &&
              &*std::ranges::find(kept, state.scores, &State::scores) == &state)
            extend(state, j, m);
      }
    std::erase_if(best_, [](const Plan& plan) { return plan.stages.empty(); });
    std::optional<Plan> plan = refined(costs_, best_, latency);
    if (plan) plan->makespan = makespan(costs_.resources(plan->stages), problem_.microbatches);
    return plan;
  }

 private:
  struct State {
    const State* parent = nullptr;
    Stage stage = {};  ///< that was split off last
    Devices free = {};
    std::vector<Resource> resources = {};
    int room = 0;  ///< for so many further stages
    std::array<double, 3> scores = {never, never, never};
  };
  using Kept = std::array<State, 3>;  ///< the best by each score

  double latency_of(const std::vector<Resource>& resources) const {
    return latency(resources, problem_.microbatches);
  }
  void keep(Plan plan) {
    const std::size_t count = plan.stages.size();
    bound_ = std::min(bound_, tolerance * plan.objective);
    if (plan.objective < best_[count].objective) best_[count] = std::move(plan);
  }
  bool too_slow(base::Range blocks, int replicas) const {
    return problem_.microbatches * costs_.stage(blocks, replicas, {}).passes.both() > bound_;
  }

  /// These plans include data parallelism, and give the search a bound from its start.
  void try_even_stages() {
    const int devices = problem_.cluster.devices;
    const std::size_t blocks = problem_.blocks.size();
    for (std::size_t count = 1; count < grid_.blocks.size(); ++count) {
      const int replicas = devices / int(count);
      if (devices % int(count) != 0) continue;
      std::vector<Stage> stages;
      for (std::size_t s = 0; s < count; ++s)
        stages.push_back({{s * blocks / count, (s + 1) * blocks / count},
                          problem_.cluster.consecutive(int(s) * replicas, replicas)});
      const double time = latency_of(costs_.resources(stages));
      if (costs_.fits(stages)) keep({std::move(stages), time});
    }
  }

  /// Whether the devices from m on can do the work of the blocks from j on in time.
  bool can_finish(std::size_t j, std::size_t m) const {
    const base::Range rest{grid_.blocks[j], problem_.blocks.size()};
    return problem_.microbatches * costs_.stage(rest, 1, {}).passes.both() <=
           bound_ * (problem_.cluster.devices - grid_.devices[m]);
  }

  void extend(const State& state, std::size_t j, std::size_t m) {
    base::Range ends{j + 1, j + 1};
    for (std::size_t next = m + 1; next + 1 < grid_.devices.size(); ++next) {
      const int replicas = grid_.devices[next] - grid_.devices[m];
      while (ends.end + 1 < grid_.blocks.size() &&
             !too_slow({grid_.blocks[j], grid_.blocks[ends.end]}, replicas))
        ++ends.end;
      while (ends.begin < ends.end && !can_finish(ends.begin, next)) ++ends.begin;
      if (ends.size() == 0 || !problem_.allows(replicas)) continue;
      std::vector<Devices> tried;
      for (const Policy policy :
           {Policy::append_first, Policy::fresh_first, Policy::scatter_first}) {
        Devices devices = place(policy, all_, state.free, replicas);
        if (std::ranges::contains(tried, devices)) continue;
        split(state, tried.emplace_back(std::move(devices)), ends, next);
      }
    }
  }

  /// Gives `devices` the blocks up to each of `ends`, after which m devices of the grid are taken.
  void split(const State& state, const Devices& devices, base::Range ends, std::size_t m) {
    const std::size_t begin = state.stage.blocks.end, blocks = problem_.blocks.size();
    State next{&state, {{begin, begin}, devices}, state.free, state.resources};
    for (std::size_t node = 0; node < devices.size(); ++node) next.free[node] -= devices[node];
    std::vector<Resource>& resources = next.resources;
    if (begin > 0)
      resources.push_back(costs_.channel(begin, costs_.transfer(state.stage.devices, devices)));
    resources.emplace_back();
    const int replicas = next.stage.replicas(), rest = problem_.cluster.devices - grid_.devices[m];
    const Way own = costs_.all_reduce(devices), last = costs_.all_reduce(next.free);
    const Way onward = costs_.transfer(devices, next.free);
    for (std::size_t j = ends.begin; j < ends.end; ++j) {
      const std::size_t end = next.stage.blocks.end = grid_.blocks[j];
      next.room = std::min(state.room, costs_.depth({begin, end}, replicas)) - 1;
      if (next.room < 1) return;
      resources.back() = costs_.stage({begin, end}, replicas, own);
      const double so_far = latency_of(resources);
      if (so_far >= bound_) return;
      resources.push_back(costs_.channel(end, onward));
      resources.push_back(costs_.stage({end, blocks}, rest, last));
      const double whole = latency_of(resources);
      resources.resize(resources.size() - 2);
      next.scores = {whole, so_far, so_far / (1 + so_far) - std::min(next.room, rest)};
      for (std::size_t by = 0; by < next.scores.size(); ++by)
        if (next.scores[by] < states_[j][m][by].scores[by]) states_[j][m][by] = next;
      if (whole >= std::min(bound_, best_[resources.size() / 2 + 2].objective) ||
          !problem_.allows(rest) || costs_.depth({end, blocks}, rest) < 1)
        continue;
      Plan plan{{{{end, blocks}, next.free}}, whole};
      for (const State* at = &next; at->parent != nullptr; at = at->parent)
        plan.stages.insert(plan.stages.begin(), at->stage);
      keep(std::move(plan));
    }
  }

  const Problem& problem_;
  Costs costs_;
  Costs::Grid grid_;
  Devices all_;
  std::vector<std::vector<Kept>> states_;  ///< by j and m, as indices of the grid
  std::vector<Plan> best_;                 ///< by the number of stages
  double bound_ = never;                   ///< No slower plan can win.
};

}  // namespace

std::optional<Plan> plan(const Problem& problem) { return Search(problem).run(); }

}  // namespace parajoule::planners::dapple
