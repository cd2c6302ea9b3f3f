#include "analysis/simulate/blocks.h"

#include <algorithm>

namespace parajoule::simulate {
namespace {

/// A pipeline's spans have the names of their actions, such as 0F3.
std::string span_name(const methods::Held& held, int block, schedule::Pass pass, int microbatch) {
  if (held.stages.size() < 2) return pass == schedule::Pass::forward ? "forward" : "backward";
  return schedule::Action{int(methods::stage_of(std::size_t(block), held.stages)), pass, microbatch}
      .text();
}

}  // namespace

Blocks::Blocks(const methods::Worker& worker, const methods::Held& held, const Plan& plan,
               virtual_time::World& world, comm::Communicator& group)
    : worker_(worker),
      held_(held),
      plan_(plan),
      world_(world),
      group_(group),
      samples_(
          held.stages.empty()
              ? std::size_t(plan.local_batch_size)
              : held.loaded_by(group.rank(), std::size_t(plan.progress(0).samples_of_all)).size()),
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

base::Vector Blocks::input_of(std::size_t block, std::size_t samples) {
  return group_.allocate(plan_.element, samples * plan_.layout.width_before(block));
}

base::Vector Blocks::inputs() { return input_of(0, samples_.size()); }
base::Vector Blocks::targets() {
  return group_.allocate(plan_.element, samples_.size() * plan_.layout.target_width);
}

base::Seconds Blocks::time_of(int block, methods::Microbatch part,
                              base::Seconds LayerTime::*pass) const {
  const Pass& own = passes_[std::size_t(block)];
  const double rows =
      double(own.parameters) / double(plan_.layout.blocks[std::size_t(block)].range.size());
  const double samples = double(part.samples.size()) / double(plan_.local_batch_size);
  // However small a microbatch is, a matrix product packs the weights: it reads, writes and reads
  // them.
  constexpr double moves = 3;
  const base::Seconds moving(moves * double(own.parameters * base::bytes_of(plan_.element)) /
                             plan_.memory_bytes_per_second);
  const base::Seconds fixed =
      held_.stages.empty() ? base::Seconds(0) : std::min(moving, own.time.*pass);
  return plan_.slow.of(group_.rank(), worker_.progress().step) * rows *
         (fixed + samples * (own.time.*pass - fixed));
}

base::Vector Blocks::forward(int block, methods::Microbatch part, base::Vector) {
  world_.spend(time_of(block, part, &LayerTime::forward),
               span_name(held_, block, schedule::Pass::forward, part.number));
  const layout::Block& shape = plan_.layout.blocks[std::size_t(block)];
  if (!shape.linear() || !held_.stages.empty())
    return input_of(std::size_t(block) + 1, part.samples.size());
  return group_.allocate(
      plan_.element, part.samples.size() * shape.rows_in(passes_[std::size_t(block)].parameters));
}

base::Vector Blocks::backward(int block, methods::Microbatch part, base::Vector,
                              schedule::Pass pass) {
  world_.spend(
      time_of(block, part, &LayerTime::backward) / (pass == schedule::Pass::backward ? 1 : 2),
      span_name(held_, block, pass, part.number));
  return input_of(std::size_t(block), part.samples.size());
}

}  // namespace parajoule::simulate
