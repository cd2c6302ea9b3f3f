#include "analysis/simulate/blocks.h"

namespace parajoule::simulate {

Blocks::Blocks(const methods::Worker& worker, const methods::Held& held, const Plan& plan,
               virtual_time::World& world, comm::Communicator& group)
    : worker_(worker),
      held_(held),
      plan_(plan),
      world_(world),
      group_(group),
      samples_(std::size_t(plan.local_batch_size)),
      passes_(plan.layout.blocks.size()) {
  if (passes_.empty()) return;
  std::size_t block = 0;
  for (const LayerTime& layer : plan.layers) {
    if (layer.range.end > plan.layout.blocks[block].range.end) ++block;
    passes_[block].time.forward += layer.forward;
    passes_[block].time.backward += layer.backward;
  }
}

void Blocks::bind(int block, methods::Parameters memory) {
  passes_[std::size_t(block)].parameters = memory.weights.count();
}

base::Vector Blocks::input_of(std::size_t block) {
  const std::size_t width = block < passes_.size() ? plan_.layout.blocks[block].inputs : 0;
  return group_.allocate(plan_.element, samples_.size() * width);
}

base::Vector Blocks::inputs() { return input_of(0); }

base::Vector Blocks::forward(int block, methods::Samples samples, base::Vector input) {
  const layout::Block& shape = plan_.layout.blocks[std::size_t(block)];
  Pass& pass = passes_[std::size_t(block)];
  pass.input = input;
  pass.factor = plan_.slow.of(group_.rank(), worker_.progress().step) *
                (double(samples.size()) / double(samples_.size())) *
                (double(pass.parameters) / double(shape.range.size()));
  world_.spend(pass.factor * pass.time.forward, "forward");
  if (!shape.linear()) return input_of(std::size_t(block) + 1);
  return group_.allocate(plan_.element, samples.size() * shape.rows_in(pass.parameters));
}

base::Vector Blocks::backward(int block, base::Vector) {
  const Pass& pass = passes_[std::size_t(block)];
  world_.spend(pass.factor * pass.time.backward, "backward");
  return pass.input;
}

}  // namespace parajoule::simulate
