// ZeRO: S. Rajbhandari et al., "ZeRO: Memory Optimizations Toward Training Trillion Parameter
// Models", SC 2020, arXiv:1910.02054. Stage 3 is also known as FSDP.
//
//   w    <- all-gather(w_1, ..., w_N)
//   g_i  <- slice i of sum_r (n_r / n) g_r(w)      a reduce-scatter
//   w_i  <- w_i - lr g_i                           only rank i has the optimizer's state for w_i
//
// Stage 1 does this with whole vectors. Stage 2 does it block by block, and keeps the gradients of
// two blocks. Stage 3 also keeps the weights of only two, and gathers them again on the way back.
#include <utility>

#include "parallel/methods/options.h"
#include "parallel/methods/split/sharded_blocks.h"

namespace parajoule::methods::zero {
namespace {

class ShardedOptimizer final : public Method {
 public:
  explicit ShardedOptimizer(comm::Communicator& group) : group_(group) {}

  void step(Worker& worker) override {
    gather(worker);
    worker.compute_gradients();
    group_
        .start({.kind = comm::Collective::Kind::reduce_scatter,
                .values = worker.blocks().held().replica.gradients,
                .factor = worker.progress().share()})
        .wait();
    worker.update();
    gathered_ = false;
  }

  base::Vector forward(Worker& worker) override {
    gather(worker);
    Blocks& blocks = worker.blocks();
    if (blocks.samples().empty()) return {};
    base::Vector x = blocks.inputs();
    for (int block = 0; block < std::ssize(worker.layout().blocks); ++block)
      x = blocks.forward(block, {blocks.samples()}, x);
    return x;
  }

 private:
  void gather(Worker& worker) {
    if (!std::exchange(gathered_, true)) group_.all_gather(worker.blocks().held().replica.weights);
  }

  comm::Communicator& group_;
  bool gathered_ = false;
};

Sharding sharding(const layout::Layout& model, int rank, int ranks, std::int64_t stage) {
  return {.units = Sharding::whole_blocks(model, rank, ranks),
          .weights = stage == 2 ? Sharding::Buffers::per_block : Sharding::Buffers::two,
          .gradients = Sharding::Buffers::two};
}

class ShardedModel final : public Method {
 public:
  ShardedModel(comm::Communicator& group, std::int64_t stage) : group_(group), stage_(stage) {}

  void step(Worker& worker) override {
    base::Vector x = forward(worker);
    if (worker.progress().samples > 0) x = worker.blocks().loss_of_batch(x, 1);
    for (int block = blocks_->count() - 1; block >= 0; --block)
      x = blocks_->backward(block, x, worker.progress().share());
    blocks_->update();
  }

  base::Vector forward(Worker& worker) override {
    if (!blocks_)
      blocks_ = std::make_unique<ShardedBlocks>(
          worker, sharding(worker.layout(), group_.rank(), group_.size(), stage_), group_,
          [this](int) -> comm::Communicator& { return group_; });
    base::Vector x = worker.blocks().inputs();
    for (int block = 0; block < blocks_->count(); ++block)
      x = blocks_->forward(block, worker.blocks().samples(), x);
    return x;
  }

 private:
  comm::Communicator& group_;
  std::int64_t stage_;
  std::unique_ptr<ShardedBlocks> blocks_;
};

Holding holding(const layout::Layout& model, const Placement& at, const Settings& settings) {
  if (const std::int64_t stage = settings.whole("stage"); stage > 1)
    return sharding(model, at.rank, at.ranks, stage).holding();
  Holding holding{.kind = Holding::Kind::shard_of_replica};
  holding.shard.add(layout::even_part(model.parameter_count(), at.ranks, at.rank));
  return holding;
}

std::unique_ptr<Method> make(comm::Communicator& group, const Settings& settings) {
  if (settings.whole("stage") == 1) return std::make_unique<ShardedOptimizer>(group);
  return std::make_unique<ShardedModel>(group, settings.whole("stage"));
}

}  // namespace

Entry entry() {
  return {
      .name = "zero",
      .summary = "synchronous training in which each rank holds a shard of the model (FSDP)",
      .paper = "arXiv:1910.02054",
      .options = {whole("stage", "3",
                        "1 shards the optimizer's state, 2 also gradients, 3 also weights", 1, 3)},
      .traits = [](const Settings&) { return Traits{.one_model = true}; },
      .make = make,
      .holding = holding};
}

}  // namespace parajoule::methods::zero
