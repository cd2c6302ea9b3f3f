#include "analysis/simulate/worker.h"

#include <algorithm>

#include "analysis/simulate/blocks.h"
#include "base/error.h"

namespace parajoule::simulate {

Worker::Worker(virtual_time::World& world, comm::Communicator& group, const Plan& plan,
               methods::Holding holding)
    : world_(world),
      group_(group),
      plan_(plan),
      held_(std::move(holding), plan.layout, group, plan.element),
      buffers_(group.allocate(plan.element, plan.layout.buffer_count())) {
  begin_step(0);
}

base::Vector Worker::spare() {
  const base::Vector vector = group_.allocate(plan_.element, weights().count());
  spare_bytes_ += double(vector.bytes());
  return vector;
}

base::Vector Worker::losses() {
  if (plan_.samples == 0)
    throw base::Error(base::Fault::usage,
                      "this method chooses samples of the training set by their losses; give the "
                      "size of the set with --samples N");
  if (losses_.empty())
    losses_ = group_.allocate(base::Element::float64, std::size_t(plan_.samples));
  return losses_;
}

void Worker::await_batch() {
  if (plan_.load == base::Seconds(0)) return;
  const double share =
      held_.stages.empty() ? 1 : double(blocks().samples().size()) / double(plan_.local_batch_size);
  taken_.resize(std::size_t(plan_.prefetch));
  taken_.push_back(world_.now());
  loaded_ = std::max(loaded_, taken_.front()) + share * plan_.load;
  world_.idle_until(loaded_, "data");
  taken_.back() = world_.now();
  taken_.erase(taken_.begin());
}

void Worker::begin_step(std::int64_t step) { progress_ = plan_.progress(step); }

void Worker::compute_gradients(methods::PassHooks& watch) {
  const double slower = plan_.slow.of(group_.rank(), progress_.step);
  const int layers = int(plan_.layers.size());
  for (int unit = 0; unit < layers; ++unit) {
    watch.before_forward(unit);
    world_.spend(slower * plan_.layers[std::size_t(unit)].forward, "forward");
  }
  for (int unit = layers - 1; unit >= 0; --unit) {
    const LayerTime& layer = plan_.layers[std::size_t(unit)];
    watch.before_backward(unit);
    world_.spend(slower * layer.backward, "backward");
    if (layer.range.size() > 0) watch.ready(layer.range);
  }
}

methods::Blocks& Worker::blocks() {
  if (!blocks_) blocks_ = std::make_unique<Blocks>(*this, held_, plan_, world_, group_);
  return *blocks_;
}

void Worker::update(base::Vector weights, base::Vector, base::Range range, double) {
  if (plan_.clips && held_.split()) group_.barrier();  // stands for the sum of the norms
  world_.spend(plan_.update(weights[range].bytes()), "update");
}

}  // namespace parajoule::simulate
