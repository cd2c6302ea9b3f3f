#include "parallel/methods/holding.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "parallel/methods/options.h"

namespace parajoule::methods {

Ranks Ranks::consecutive(int first, int count) {
  Ranks ranks{std::vector<int>(std::size_t(count))};
  std::iota(ranks.all.begin(), ranks.all.end(), first);
  return ranks;
}

int Ranks::index_of(int rank) const {
  const auto found = std::ranges::lower_bound(all, rank);
  return found != all.end() && *found == rank ? int(found - all.begin()) : count();
}

std::size_t stage_of(std::size_t block, std::span<const Stage> stages) {
  const auto end_of = [](const Stage& stage) { return stage.blocks.end; };
  return std::size_t(std::ranges::upper_bound(stages, block, {}, end_of) - stages.begin());
}

base::Range Holding::loaded_by(int rank, std::size_t samples) const {
  if (stages.empty()) return {0, samples};
  const Ranks& loaders = stages.front().ranks;
  return loaders.contains(rank)
             ? layout::even_part(samples, loaders.count(), loaders.index_of(rank))
             : base::Range();
}

layout::Shard Holding::frozen_of(const layout::Layout& model) const {
  layout::Shard all;
  all.add({0, model.frozen_count()});
  return frozen.value_or(all);
}

std::vector<std::int64_t> Holding::cuts() const {
  std::vector<std::int64_t> firsts;
  for (const Stage& stage : stages)
    if (stage.blocks.begin > 0) firsts.push_back(std::int64_t(stage.blocks.begin));
  return firsts;
}

Holding whole_model(const layout::Layout& model) {
  Holding holding;
  holding.shard.add({0, model.parameter_count()});
  return holding;
}

Holding holding_of(const Entry& method, const base::Settings& settings, const layout::Layout& model,
                   const Placement& placement) {
  if (method.splits() && model.blocks.empty())
    refuse(std::string(method.name) + ": this model has no parameters to split");
  return method.splits() ? method.holding(model, placement, settings) : whole_model(model);
}

Held::Held(Holding holding, const layout::Layout& model, comm::Communicator& group,
           base::Element element)
    : Holding(std::move(holding)) {
  const std::size_t count = kind == Kind::shard ? shard.count() : model.parameter_count();
  own = {group.allocate(element, count), group.allocate(element, count)};
  if (model.frozen_count() > 0) own.frozen = group.allocate(element, frozen_of(model).count());
  if (kind == Kind::shard) return;
  replica = own;
  const base::Range range = shard.ranges.empty() ? base::Range() : shard.ranges.front();
  own = {replica.weights[range], replica.gradients[range], replica.frozen};
}

}  // namespace parajoule::methods
