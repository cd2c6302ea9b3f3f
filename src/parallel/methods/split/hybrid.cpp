// Hybrid data and model parallelism: D. Das et al., "Distributed Deep Learning Using Synchronous
// Stochastic Gradient Descent", 2016, arXiv:1602.06709.
//
// N ranks form G groups of neighbours. Member m of each group computes strip m of the rows of each
// linear block, for all samples of its group:
//
//   y   <- all-gather(W_m x)                 within the group
//   dx  <- reduce-scatter(W_m^T dy_m)
//
// All other blocks are data-parallel. The G ranks with the same strip, or all N for another block,
// reduce-scatter its gradients, update one slice each, and all-gather the weights during the next
// forward pass: the paper's part-reduce and part-broadcast.
#include <algorithm>

#include <fmt/format.h>

#include "parallel/methods/options.h"
#include "parallel/methods/split/activations.h"
#include "parallel/methods/split/balance.h"
#include "parallel/methods/split/sharded_blocks.h"

namespace parajoule::methods::hybrid {
namespace {

layout::Shard strip_of(const layout::Block& block, base::Range rows) {
  const std::size_t matrix = block.range.begin, biases = matrix + block.inputs * block.outputs;
  layout::Shard strip;
  strip.add({matrix + rows.begin * block.inputs, matrix + rows.end * block.inputs});
  if (biases < block.range.end) strip.add({biases + rows.begin, biases + rows.end});
  return strip;
}

Sharding sharding(const layout::Layout& model, int rank, int ranks, int members) {
  Sharding plan{.units = Sharding::whole_blocks(model, rank, ranks),
                .weights = Sharding::Buffers::per_block,
                .gradients = Sharding::Buffers::per_block};
  for (std::size_t i = 0; i < model.blocks.size(); ++i)
    if (const layout::Block& block = model.blocks[i]; block.linear())
      plan.units[i] = {
          .parameters = strip_of(block, layout::even_part(block.outputs, members, rank % members)),
          .owners = ranks / members,
          .slice = rank / members,
          .tied = false};
  return plan;
}

class Hybrid final : public Method {
 public:
  Hybrid(comm::Communicator& world, const Settings&) : world_(world) {}

  void step(Worker& worker) override {
    base::Vector x = forward(worker);
    if (worker.progress().samples > 0)
      x = worker.blocks().loss_of_batch(x, worker.progress().share());
    for (int block = blocks_->count() - 1; block >= 0; --block)
      x = in_strips(block) ? backward_in_strips(block, x) : blocks_->backward(block, x);
    blocks_->update();
  }

  base::Vector forward(Worker& worker) override {
    if (!blocks_) set_up(worker);
    const Samples own = worker.blocks().samples(), of_group = activations_->begin(own);
    base::Vector x = worker.blocks().inputs();
    for (int block = 0; block < blocks_->count(); ++block)
      x = in_strips(block) ? forward_in_strips(block, of_group, x)
                           : blocks_->forward(block, own, x);
    return x;
  }

 private:
  base::Vector forward_in_strips(int block, Samples samples, base::Vector x) {
    const layout::Block& layer = model_[std::size_t(block)];
    if (!in_strips(block - 1)) x = activations_->all_gather_rows(x, layer.inputs);
    const base::Vector y =
        activations_->all_gather_columns(blocks_->forward(block, samples, x), layer.outputs);
    return in_strips(block + 1) ? y : activations_->own_rows(y, layer.outputs);
  }

  base::Vector backward_in_strips(int block, base::Vector dy) {
    const layout::Block& layer = model_[std::size_t(block)];
    if (!in_strips(block + 1))
      dy = activations_->own_columns(activations_->all_gather_rows(dy, layer.outputs),
                                     layer.outputs);
    const base::Vector dx = blocks_->backward(block, dy);
    if (block == 0) return {};
    return in_strips(block - 1) ? activations_->reduce_scatter_columns(dx, layer.inputs)
                                : activations_->reduce_scatter_rows(dx, layer.inputs);
  }

  bool in_strips(int block) const {
    return within_->size() > 1 && block >= 0 && block < std::ssize(model_) &&
           model_[std::size_t(block)].linear();
  }

  void set_up(Worker& worker) {
    const int rank = world_.rank(), members = worker.blocks().held().model_parallel;
    const auto group = [&](int first, int count, int stride) {
      std::vector<int> ranks(static_cast<std::size_t>(count));
      for (int i = 0; i < count; ++i) ranks[std::size_t(i)] = first + i * stride;
      return world_.group(ranks);
    };
    model_ = worker.layout().blocks;
    within_ = group(rank - rank % members, members, 1);
    if (members > 1) across_ = group(rank % members, world_.size() / members, members);
    activations_ = std::make_unique<Activations>(*within_, worker.weights());
    blocks_ = std::make_unique<ShardedBlocks>(
        worker, sharding(worker.layout(), rank, world_.size(), members), world_,
        [this](int block) -> comm::Communicator& { return in_strips(block) ? *across_ : world_; });
  }

  comm::Communicator& world_;
  std::span<const layout::Block> model_;
  std::unique_ptr<comm::Communicator> within_, across_;
  std::unique_ptr<Activations> activations_;
  std::unique_ptr<ShardedBlocks> blocks_;
};

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (const std::int64_t groups = settings.whole("groups"); groups > 0 && ranks % groups != 0)
    refuse(
        fmt::format("hybrid.groups = {}: does not divide ranks = {}; give a divisor, or leave "
                    "it out",
                    groups, ranks));
  return equal_shares(rank, ranks, nodes, settings);
}

Holding holding(const layout::Layout& model, const Placement& at, const Settings& settings) {
  const int given = int(settings.whole("groups"));
  const int members = at.ranks / (given > 0 ? given : best_groups(model, at));
  if (members > 1 && std::ranges::none_of(model.blocks, &layout::Block::linear))
    refuse(
        fmt::format("hybrid.groups = {}: no block of this model is a single linear layer, so a "
                    "group has nothing to split; use method = \"zero\"",
                    given));
  Holding holding = sharding(model, at.rank, at.ranks, members).holding();
  holding.model_parallel = members;
  return holding;
}

}  // namespace

Entry entry() {
  return {
      .name = "hybrid",
      .summary = "synchronous training in which groups of ranks split the linear layers",
      .paper = "arXiv:1602.06709",
      .options = {whole("groups", "0", "a divisor of the ranks; 0: the one that sends least", 0)},
      .role = role,
      .traits = [](const Settings&) { return Traits{.one_model = true}; },
      .make = construct<Hybrid>,
      .holding = holding};
}

}  // namespace parajoule::methods::hybrid
