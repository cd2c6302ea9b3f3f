#include "parallel/methods/holding.h"

#include <utility>

#include "parallel/methods/options.h"

namespace parajoule::methods {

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
  if (kind == Kind::shard) return;
  replica = own;
  const base::Range range = shard.ranges.empty() ? base::Range() : shard.ranges.front();
  own = {replica.weights[range], replica.gradients[range]};
}

}  // namespace parajoule::methods
