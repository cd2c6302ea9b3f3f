#include "parallel/schedule/spikepipe.h"

#include <algorithm>
#include <set>
#include <utility>

#include "parallel/schedule/cuts.h"

namespace parajoule::schedule::spikepipe {
namespace {

constexpr std::size_t forward = 0, input = 1, weights = 2;

double time_of(Costs costs, std::size_t layer, std::size_t task) {
  return layer == 0 && task == input ? 0 : costs[layer].of(tasks[task]);
}

}  // namespace

int Mapping::extra_copies() const {
  int copies = 0;
  for (const auto& layer : layers) copies += int(std::set(layer.begin(), layer.end()).size()) - 1;
  return copies;
}

Mapping whole_layers(Costs costs, int processors) {
  std::vector<double> times;
  for (const Cost& cost : costs)
    times.push_back(times.empty() ? cost.forward + cost.weights : cost.both());
  const std::vector<int> replicas(std::min(std::size_t(processors), costs.size()), 1);
  const std::vector<std::size_t> cuts = balanced_cuts(times, replicas);
  Mapping mapping{processors, {}};
  for (int at = 0; at < std::ssize(replicas); ++at)
    mapping.layers.resize(cuts[std::size_t(at) + 1], {at, at, at});
  return mapping;
}

Mapping single_tasks(Costs costs, int processors) {
  std::vector<std::pair<std::size_t, std::size_t>> all;
  for (std::size_t layer = 0; layer < costs.size(); ++layer)
    for (const std::size_t task : {forward, input, weights}) all.emplace_back(layer, task);
  std::ranges::stable_sort(all, {},
                           [&](auto each) { return -time_of(costs, each.first, each.second); });
  Mapping mapping{processors, {costs.size(), {-1, -1, -1}}};
  std::vector<double> loads(static_cast<std::size_t>(processors));
  for (const auto& [layer, task] : all) {
    const double time = time_of(costs, layer, task);
    int chosen = int(std::ranges::min_element(loads) - loads.begin());
    // A processor that already has the layer's weights wins a tie.
    for (const int holder : mapping.layers[layer])
      if (holder >= 0 && (time == 0 || loads[std::size_t(holder)] <= loads[std::size_t(chosen)]))
        chosen = holder;
    mapping.layers[layer][task] = chosen;
    loads[std::size_t(chosen)] += time;
  }
  const Mapping usual = whole_layers(costs, processors);
  return period_of(mapping, costs) < (1 - 1e-9) * period_of(usual, costs) ? mapping : usual;
}

Timeline run(const Mapping& mapping, Costs costs, int batches) {
  const int last = int(costs.size()) - 1;
  check_size(last + 1, batches);
  Timeline timeline;
  timeline.ranks.resize(std::size_t(mapping.processors));
  std::vector ends(costs.size(),
                   std::vector<std::array<double, tasks.size()>>(std::size_t(batches)));
  const auto exists = [&](int layer, int batch) {
    return layer >= 0 && layer <= last && batch >= 0 && batch < batches;
  };
  const auto end = [&](int layer, std::size_t task, int batch) {
    return exists(layer, batch) ? ends[std::size_t(layer)][std::size_t(batch)][task] : 0;
  };
  const auto start = [&](int layer, std::size_t task, int batch, double ready) {
    if (!exists(layer, batch)) return;
    const auto at = std::size_t(layer);
    ends[at][std::size_t(batch)][task] = timeline.add(
        mapping.layers[at][task], {layer, tasks[task], batch}, ready, time_of(costs, at, task));
  };
  for (int tick = 0; tick < batches + 2 * last; ++tick) {
    for (int layer = last; layer >= 0; --layer) {
      const int batch = tick - layer, delay = 2 * (last - layer);
      start(layer, forward, batch,
            std::max(end(layer - 1, forward, batch), end(layer, weights, batch - 1 - delay)));
    }
    for (int layer = 0; layer <= last; ++layer) {
      const int batch = tick - 2 * last + layer;
      const double ready = std::max(end(layer, forward, batch), end(layer + 1, input, batch));
      if (layer > 0) start(layer, input, batch, ready);
      start(layer, weights, batch, ready);
    }
  }
  return timeline;
}

double period_of(const Mapping& mapping, Costs costs) {
  const int filled = 2 * int(costs.size()) + 60, more = 420;
  return (run(mapping, costs, filled + more).makespan() - run(mapping, costs, filled).makespan()) /
         more;
}

}  // namespace parajoule::schedule::spikepipe
