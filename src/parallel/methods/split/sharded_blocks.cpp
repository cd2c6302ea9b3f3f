#include "parallel/methods/split/sharded_blocks.h"

#include <algorithm>
#include <utility>

namespace parajoule::methods {

std::vector<Sharding::Unit> Sharding::whole_blocks(const layout::Layout& model, int rank,
                                                   int ranks) {
  std::vector<Unit> units;
  units.reserve(model.blocks.size());
  for (const layout::Block& block : model.blocks)
    units.push_back(
        {.parameters = {{block.range}}, .owners = ranks, .slice = rank, .tied = block.tied});
  return units;
}

std::size_t Sharding::buffer_of(std::size_t block, Buffers buffers) const {
  return buffers == Buffers::two && !units[block].tied ? block % 2 : 2 + block;
}

/// A block with one owner needs no buffer: it is computed in the shard.
std::vector<std::size_t> Sharding::buffer_sizes(Buffers buffers) const {
  std::vector<std::size_t> sizes(2 + units.size());
  for (std::size_t block = 0; block < units.size(); ++block) {
    std::size_t& size = sizes[buffer_of(block, buffers)];
    if (units[block].owners > 1) size = std::max(size, units[block].parameters.count());
  }
  return sizes;
}

Holding Sharding::holding() const {
  Holding holding{.kind = Holding::Kind::shard};
  for (const Unit& unit : units) {
    const layout::Shard own = unit.parameters[unit.own()];
    for (const base::Range range : own.ranges) holding.shard.add(range);
  }
  for (const Buffers buffers : {weights, gradients})
    for (const std::size_t size : buffer_sizes(buffers)) holding.buffered += size;
  return holding;
}

ShardedBlocks::ShardedBlocks(Worker& worker, const Sharding& sharding, comm::Communicator& memory,
                             const std::function<comm::Communicator&(int)>& owners)
    : worker_(worker), keeps_weights_(sharding.weights == Sharding::Buffers::per_block) {
  const auto allocate = [&](std::vector<Buffer>& made, Sharding::Buffers buffers) {
    for (const std::size_t size : sharding.buffer_sizes(buffers))
      made.push_back({size > 0 ? memory.allocate(worker.weights().element(), size)
                               : worker.weights()[{0, 0}]});
  };
  allocate(weights_, sharding.weights);
  allocate(gradients_, sharding.gradients);
  base::Range stored;
  for (const Sharding::Unit& unit : sharding.units) {
    stored = {stored.end, stored.end + unit.own().size()};
    const Parameters own{worker.weights()[stored], worker.gradients()[stored]};
    Block block{.owners = &owners(count()),
                .weights = &weights_[sharding.buffer_of(blocks_.size(), sharding.weights)],
                .gradients = &gradients_[sharding.buffer_of(blocks_.size(), sharding.gradients)],
                .gathered = own,
                .slice = unit.own(),
                .own = own};
    if (const base::Range all{0, unit.parameters.count()}; unit.owners > 1)
      block.gathered = {block.weights->memory[all], block.gradients->memory[all]};
    if (!block.gathered.weights.empty()) worker.blocks().bind(count(), block.gathered);
    blocks_.push_back(block);
  }
}

void ShardedBlocks::start_gather(int block) {
  if (block < 0 || block >= count()) return;
  const Block& next = blocks_[std::size_t(block)];
  if (next.owners->size() > 1 && std::exchange(next.weights->holds, &next) != &next) {
    next.gathered.weights[next.slice].copy(next.own.weights);
    next.weights->request = next.owners->start(
        {.kind = comm::Collective::Kind::all_gather, .values = next.gathered.weights});
  }
  next.weights->request.done();
}

void ShardedBlocks::collect(Buffer& gradients) {
  gradients.request.wait();
  if (const Block* block = std::exchange(gradients.holds, nullptr))
    block->own.gradients.copy(block->gathered.gradients[block->slice]);
}

void ShardedBlocks::start_gathers() {
  for (int block = 0; block < count(); ++block) start_gather(block);
}

void ShardedBlocks::await_weights(int block) {
  for (std::size_t other = 0; block + 1 == count() && other < blocks_.size(); ++other)
    if (worker_.layout().blocks[other].tied) blocks_[other].weights->request.wait();
  blocks_[std::size_t(block)].weights->request.wait();
}

base::Vector ShardedBlocks::forward(int block, Samples samples, base::Vector input) {
  if (keeps_weights_ && block == 0) start_gathers();
  start_gather(block);
  start_gather(block + 1);
  await_weights(block);
  Block& now = blocks_[std::size_t(block)];
  now.computed = now.gathered.weights.empty() ? Samples() : samples;
  worker_.blocks().begin_gradients(block);
  return now.computed.empty() ? base::Vector() : worker_.blocks().forward(block, {samples}, input);
}

base::Vector ShardedBlocks::backward(int block, base::Vector gradient, double factor) {
  start_gather(block - 1);
  await_weights(block);
  const Block& now = blocks_[std::size_t(block)];
  collect(*now.gradients);
  base::Vector of_input;
  if (!now.computed.empty())
    of_input = worker_.blocks().backward(block, {now.computed}, gradient, schedule::Pass::backward);
  start_reduce(block, factor);
  return of_input;
}

void ShardedBlocks::start_reduce(int block, double factor) {
  const Block& now = blocks_[std::size_t(block)];
  await_weights(block);
  worker_.blocks().end_gradients(block);
  if (now.owners->size() == 1) return;
  now.gradients->holds = &now;
  now.gradients->request = now.owners->start({.kind = comm::Collective::Kind::reduce_scatter,
                                              .values = now.gathered.gradients,
                                              .factor = factor});
  now.gradients->request.done();
}

void ShardedBlocks::update() {
  for (auto block = blocks_.rbegin(); block != blocks_.rend(); ++block) collect(*block->gradients);
  worker_.update();
  for (Buffer& buffer : weights_) buffer.holds = nullptr;
}

}  // namespace parajoule::methods
