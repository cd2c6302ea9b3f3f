// ZeRO: S. Rajbhandari et al., "ZeRO: Memory Optimizations Toward Training Trillion Parameter
// Models", SC 2020, arXiv:1910.02054. Stage 3 is also known as FSDP.
//
//   w    <- all-gather(w_1, ..., w_N)
//   g_i  <- slice i of sum_r (n_r / n) g_r(w)      a reduce-scatter
//   w_i  <- w_i - lr g_i                           only rank i has the optimizer's state for w_i
//
// Stage 1 does this with whole vectors. Stage 2 does it block by block, and keeps the gradients of
// two blocks. Stage 3 also keeps the weights of only two, and gathers them again on the way back.
// It shards frozen weights too, which have no gradients to reduce.
// With microbatches, stages 2 and 3 reduce the gradients of each, and stage 1 only their sum.
#include <utility>

#include "parallel/methods/options.h"
#include "parallel/methods/split/microbatches.h"
#include "parallel/methods/split/sharded_blocks.h"

namespace parajoule::methods::zero {
namespace {

Microbatches microbatches_of(comm::Communicator& group, const Settings& settings) {
  return {group, int(settings.whole("microbatches")), settings.flag("recompute")};
}

class ShardedOptimizer final : public Method {
 public:
  ShardedOptimizer(comm::Communicator& group, const Settings& settings)
      : group_(group), microbatches_(microbatches_of(group, settings)) {}

  void step(Worker& worker) override {
    gather(worker);
    if (microbatches_.plain())
      worker.compute_gradients();
    else
      accumulate(worker);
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
  void accumulate(Worker& worker) {
    const int count = int(worker.layout().blocks.size());
    const auto nothing = [](int) {};
    if (const Parameters& replica = worker.blocks().held().replica; !std::exchange(bound_, true))
      for (int block = 0; block < count; ++block) {
        const base::Range range = worker.layout().blocks[std::size_t(block)].range;
        worker.blocks().bind(block, {replica.weights[range], replica.gradients[range]});
      }
    for (int block = 0; block < count; ++block) worker.blocks().begin_gradients(block);
    microbatches_.run(worker, {nothing, nothing, nothing, nothing});
    for (int block = 0; block < count; ++block) worker.blocks().end_gradients(block);
  }

  void gather(Worker& worker) {
    if (!std::exchange(gathered_, true)) group_.all_gather(worker.blocks().held().replica.weights);
  }

  comm::Communicator& group_;
  Microbatches microbatches_;
  bool gathered_ = false, bound_ = false;
};

Sharding sharding(const layout::Layout& model, int rank, int ranks, const Settings& settings) {
  const bool keeps_weights = settings.whole("stage") == 2;
  Sharding plan{.units = Sharding::whole_blocks(model, rank, ranks),
                .weights = keeps_weights ? Sharding::Buffers::per_block : Sharding::Buffers::two,
                .gradients = Sharding::Buffers::two,
                .bfloat16 = settings.word("transfer") == "bfloat16"};
  if (!keeps_weights) plan.shard_frozen(model);
  return plan;
}

class ShardedModel final : public Method {
 public:
  ShardedModel(comm::Communicator& group, const Settings& settings)
      : group_(group), settings_(settings), microbatches_(microbatches_of(group, settings)) {}

  void step(Worker& worker) override {
    ShardedBlocks& blocks = blocks_of(worker);
    microbatches_.run(
        worker, {.before_microbatch =
                     [&](int number) { blocks.begin_microbatch(number, microbatches_.count()); },
                 .before_forward = [&](int block) { blocks.prepare_forward(block); },
                 .before_backward = [&](int block) { blocks.prepare_backward(block); },
                 .after_backward =
                     [&](int block) { blocks.start_reduce(block, worker.progress().share()); }});
    blocks.update();
  }

  base::Vector forward(Worker& worker) override {
    ShardedBlocks& blocks = blocks_of(worker);
    base::Vector x = worker.blocks().inputs();
    for (int block = 0; block < blocks.count(); ++block)
      x = blocks.forward(block, worker.blocks().samples(), x);
    return x;
  }

 private:
  ShardedBlocks& blocks_of(Worker& worker) {
    if (!blocks_)
      blocks_ = std::make_unique<ShardedBlocks>(
          worker, sharding(worker.layout(), group_.rank(), group_.size(), settings_), group_,
          [this](int) -> comm::Communicator& { return group_; });
    return *blocks_;
  }

  comm::Communicator& group_;
  Settings settings_;
  Microbatches microbatches_;
  std::unique_ptr<ShardedBlocks> blocks_;
};

Holding holding(const layout::Layout& model, const Placement& at, const Settings& settings) {
  Holding holding{.kind = Holding::Kind::shard_of_replica};
  if (settings.whole("stage") > 1)
    holding = sharding(model, at.rank, at.ranks, settings).holding();
  else
    holding.shard.add(layout::even_part(model.parameter_count(), at.ranks, at.rank));
  holding.microbatches = int(settings.whole("microbatches"));
  if (settings.flag("recompute")) holding.kept_per_sample = kept_with_recomputation(model);
  return holding;
}

Traits traits(const Settings& settings) {
  refuse_unless(settings.whole("stage") > 1 || settings.word("transfer") == "exact", settings,
                "transfer", "with stage = 2 or 3");
  return {.one_model = true,
          .shapes = settings.whole("microbatches") > 1 || settings.flag("recompute")};
}

std::unique_ptr<Method> make(comm::Communicator& group, const Settings& settings) {
  if (settings.whole("stage") == 1) return construct<ShardedOptimizer>(group, settings);
  return construct<ShardedModel>(group, settings);
}

}  // namespace

Entry entry() {
  return {
      .name = "zero",
      .summary = "synchronous training in which each rank holds a shard of the model (FSDP)",
      .paper = "arXiv:1910.02054",
      .options =
          {whole("stage", "3", "1 shards the optimizer's state, 2 also gradients, 3 also weights",
                 1, 3),
           whole("microbatches", "1", "parts of a rank's batch, whose gradients are accumulated", 1,
                 1024),
           flag("recompute", "false", "keep only each block's input, and repeat its forward pass"),
           word("transfer", "exact",
                "how weights and gradients are sent; bfloat16 rounds them and halves the traffic",
                {"exact", "bfloat16"})},
      .traits = traits,
      .make = make,
      .holding = holding};
}

}  // namespace parajoule::methods::zero
