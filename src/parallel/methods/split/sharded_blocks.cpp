#include "parallel/methods/split/sharded_blocks.h"

#include <algorithm>
#include <utility>

#include "parallel/kernels/kernels.h"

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

void Sharding::shard_frozen(const layout::Layout& model) {
  for (std::size_t block = 0; block < units.size(); ++block) {
    units[block].frozen = model.blocks[block].frozen;
    units[block].tied_frozen = model.blocks[block].tied_frozen;
  }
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

std::size_t Sharding::frozen_buffer_of(std::size_t block) const {
  return units[block].tied_frozen ? 2 + block : block % 2;
}

std::vector<std::size_t> Sharding::frozen_buffer_sizes() const {
  std::vector<std::size_t> sizes(2);
  for (std::size_t block = 0; block < units.size(); ++block) {
    const std::size_t buffer = frozen_buffer_of(block);
    if (buffer >= sizes.size()) sizes.resize(buffer + 1);
    if (units[block].owners > 1)
      sizes[buffer] = std::max(sizes[buffer], units[block].frozen.size());
  }
  return sizes;
}

Holding Sharding::holding() const {
  Holding holding{.kind = Holding::Kind::shard, .regathers = weights == Buffers::two};
  for (const Unit& unit : units) {
    const layout::Shard own = unit.parameters[unit.own()];
    for (const base::Range range : own.ranges) holding.shard.add(range);
    if (unit.frozen.size() == 0) continue;
    if (!holding.frozen) holding.frozen.emplace();
    const base::Range slice = unit.own_frozen();
    holding.frozen->add({unit.frozen.begin + slice.begin, unit.frozen.begin + slice.end});
  }
  for (const Buffers buffers : {weights, gradients})
    for (const std::size_t size : buffer_sizes(buffers)) holding.buffered += size;
  if (bfloat16) holding.buffered += holding.buffered / 2;
  for (const std::size_t size : frozen_buffer_sizes()) holding.buffered += size;
  return holding;
}

ShardedBlocks::ShardedBlocks(Worker& worker, const Sharding& sharding, comm::Communicator& memory,
                             const std::function<comm::Communicator&(int)>& owners)
    : worker_(worker), keeps_weights_(sharding.weights == Sharding::Buffers::per_block) {
  const auto vector_of = [&](std::size_t size) {
    return size > 0 ? memory.allocate(worker.weights().element(), size) : worker.weights()[{0, 0}];
  };
  const auto allocate = [&](std::vector<Buffer>& made, Sharding::Buffers buffers) {
    for (const std::size_t size : sharding.buffer_sizes(buffers)) {
      made.push_back({vector_of(size)});
      if (sharding.bfloat16 && size > 0)
        made.back().packed = memory.allocate(base::Element::bfloat16, size);
    }
  };
  allocate(weights_, sharding.weights);
  allocate(gradients_, sharding.gradients);
  for (const std::size_t size : sharding.frozen_buffer_sizes())
    frozen_.push_back({vector_of(size)});
  base::Range stored, stored_frozen;
  for (const Sharding::Unit& unit : sharding.units) {
    stored = {stored.end, stored.end + unit.own().size()};
    stored_frozen = {stored_frozen.end, stored_frozen.end + unit.own_frozen().size()};
    const Parameters own{worker.weights()[stored], worker.gradients()[stored],
                         worker.blocks().held().own.frozen[stored_frozen]};
    Block block{.owners = &owners(count()),
                .weights = &weights_[sharding.buffer_of(blocks_.size(), sharding.weights)],
                .gradients = &gradients_[sharding.buffer_of(blocks_.size(), sharding.gradients)],
                .frozen = &frozen_[sharding.frozen_buffer_of(blocks_.size())],
                .gathered = own,
                .slice = unit.own(),
                .frozen_slice = unit.own_frozen(),
                .own = own};
    if (const base::Range all{0, unit.parameters.count()}; unit.owners > 1)
      block.gathered = {block.weights->memory[all], block.gradients->memory[all],
                        block.frozen->memory[{0, unit.frozen.size()}]};
    if (!block.gathered.weights.empty() || !block.gathered.frozen.empty())
      worker.blocks().bind(count(), block.gathered);
    blocks_.push_back(block);
  }
}

void ShardedBlocks::start_gather(int block) {
  if (block < 0 || block >= count()) return;
  const Block& next = blocks_[std::size_t(block)];
  start_frozen_gather(next);
  if (next.gathered.weights.empty()) return;
  if (next.owners->size() > 1 && std::exchange(next.weights->holds, &next) != &next) {
    base::Vector values = next.gathered.weights;
    next.weights->unpacked = next.weights->packed.empty();
    if (next.weights->unpacked) {
      values[next.slice].copy(next.own.weights);
    } else {
      values = next.weights->packed[{0, values.count()}];
      kernels::scaled_cast(values[next.slice], next.own.weights, 1);
    }
    next.weights->request =
        next.owners->start({.kind = comm::Collective::Kind::all_gather, .values = values});
  }
  next.weights->request.done();
}

/// A buffer's frozen weights stay valid from step to step, so a tied block is gathered only once.
void ShardedBlocks::start_frozen_gather(const Block& block) {
  const base::Vector values = block.gathered.frozen;
  if (values.empty() || block.owners->size() == 1) return;
  if (std::exchange(block.frozen->holds, &block) != &block) {
    values[block.frozen_slice].copy(block.own.frozen);
    block.frozen->request =
        block.owners->start({.kind = comm::Collective::Kind::all_gather, .values = values});
  }
  block.frozen->request.done();
}

void ShardedBlocks::await(Buffer& weights) {
  weights.request.wait();
  if (std::exchange(weights.unpacked, true)) return;
  const base::Vector whole = weights.holds->gathered.weights;
  kernels::scaled_cast(whole, weights.packed[{0, whole.count()}], 1);
}

void ShardedBlocks::collect(Buffer& gradients) const {
  gradients.request.wait();
  const Block* block = std::exchange(gradients.holds, nullptr);
  if (block == nullptr) return;
  const base::Vector sum = block->gathered.gradients[block->slice];
  if (!gradients.packed.empty()) kernels::scaled_cast(sum, gradients.packed[block->slice], 1);
  if (first_microbatch_)
    block->own.gradients.copy(sum);
  else
    block->own.gradients.add(sum);
}

void ShardedBlocks::collect_all() {
  for (auto block = blocks_.rbegin(); block != blocks_.rend(); ++block) collect(*block->gradients);
}

void ShardedBlocks::begin_microbatch(int number, int count) {
  collect_all();
  first_microbatch_ = number == 0;
  last_microbatch_ = number + 1 == count;
}

void ShardedBlocks::start_gathers() {
  for (int block = 0; block < count(); ++block) start_gather(block);
}

void ShardedBlocks::await_weights(int block) {
  for (std::size_t other = 0; block + 1 == count() && other < blocks_.size(); ++other)
    if (worker_.layout().blocks[other].tied) await(*blocks_[other].weights);
  await(*blocks_[std::size_t(block)].weights);
  await(*blocks_[std::size_t(block)].frozen);
}

/// A block with one owner computes in the shard, where its gradients add up by themselves.
void ShardedBlocks::prepare_forward(int block) {
  if (keeps_weights_ && block == 0) start_gathers();
  start_gather(block);
  start_gather(block + 1);
  await_weights(block);
  if (first_microbatch_ || blocks_[std::size_t(block)].owners->size() > 1)
    worker_.blocks().begin_gradients(block);
}

void ShardedBlocks::prepare_backward(int block) {
  if (worker_.layout().blocks[std::size_t(block)].has_input_gradient()) start_gather(block - 1);
  await_weights(block);
  collect(*blocks_[std::size_t(block)].gradients);
}

base::Vector ShardedBlocks::forward(int block, Samples samples, base::Vector input) {
  prepare_forward(block);
  Block& now = blocks_[std::size_t(block)];
  const bool strip = worker_.layout().blocks[std::size_t(block)].linear();
  now.computed = strip && now.gathered.weights.empty() ? Samples() : samples;
  return now.computed.empty() ? base::Vector() : worker_.blocks().forward(block, {samples}, input);
}

base::Vector ShardedBlocks::backward(int block, base::Vector gradient, double factor) {
  prepare_backward(block);
  const Block& now = blocks_[std::size_t(block)];
  base::Vector of_input;
  if (!now.computed.empty())
    of_input = worker_.blocks().backward(block, {now.computed}, gradient, schedule::Pass::backward);
  start_reduce(block, factor);
  return of_input;
}

void ShardedBlocks::start_reduce(int block, double factor) {
  const Block& now = blocks_[std::size_t(block)];
  await_weights(block);
  if (last_microbatch_ || now.owners->size() > 1) worker_.blocks().end_gradients(block);
  if (now.owners->size() == 1 || now.gathered.gradients.empty()) return;
  base::Vector values = now.gathered.gradients;
  if (!now.gradients->packed.empty()) {
    values = now.gradients->packed[{0, values.count()}];
    kernels::scaled_cast(values, now.gathered.gradients, std::exchange(factor, 1));
  }
  now.gradients->holds = &now;
  now.gradients->request = now.owners->start(
      {.kind = comm::Collective::Kind::reduce_scatter, .values = values, .factor = factor});
  now.gradients->request.done();
}

void ShardedBlocks::update() {
  collect_all();
  worker_.update();
  for (Buffer& buffer : weights_) buffer.holds = nullptr;
}

}  // namespace parajoule::methods
