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
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "parallel/kernels/batched.h"
#include "parallel/methods/blocks.h"
#include "parallel/methods/options.h"
#include "parallel/methods/split/balance.h"
#include "parallel/methods/split/sharded_blocks.h"

namespace parajoule::methods::hybrid {
namespace {

// Activations within a model-parallel group. They are a matrix with a row for each sample of the
// group. Outside of linear blocks a rank has the rows of its own samples; a strip takes the whole
// matrix and gives some of the columns.

/// `width` is the number of columns of the whole matrix. Results are valid until the next `begin`.
/// An empty argument counts as zeros.
class Activations {
 public:
  /// Activations have the element type and the place of `weights`.
  Activations(comm::Communicator& group, base::Vector weights)
      : group_(group), element_(weights.element()), place_(weights.place()) {}

  /// Collective. Begins a pass, and returns the samples of the whole group.
  Samples begin(Samples own);

  base::Vector own_rows(base::Vector whole, std::size_t width) const;
  base::Vector own_columns(base::Vector whole, std::size_t width);

  // These are collective.
  base::Vector all_gather_rows(base::Vector own, std::size_t width);
  base::Vector all_gather_columns(base::Vector own, std::size_t width);
  base::Vector reduce_scatter_rows(base::Vector whole, std::size_t width);
  base::Vector reduce_scatter_columns(base::Vector whole, std::size_t width);

 private:
  enum class Direction : std::uint8_t { into_strips, into_whole };

  base::Vector next_buffer(std::size_t count, base::Element element);
  /// Whole numbers that the host reads. They are valid until the next call.
  base::Vector next_list(std::size_t count);
  base::Vector next_matrix(std::size_t width);
  std::vector<std::size_t> row_lengths(std::size_t width) const;
  std::vector<std::size_t> strip_lengths(std::size_t width) const;
  base::Range strip_of(int rank, std::size_t width) const;
  /// Collectives cut a vector by rank, so `strips` has each rank's columns as a matrix of its own.
  void rearrange(base::Vector whole, base::Vector strips, Direction direction) const;

  comm::Communicator& group_;
  base::Element element_;
  base::Place place_;
  std::vector<std::int64_t> list_;
  std::vector<std::int64_t> samples_;
  std::vector<std::size_t> counts_;    ///< of each rank's samples
  std::vector<base::Vector> buffers_;  ///< in the order in which every pass needs them
  std::size_t used_ = 0;
};

base::Vector Activations::next_buffer(std::size_t count, base::Element element) {
  if (used_ == buffers_.size()) buffers_.push_back(group_.allocate(element, count));
  base::Vector& buffer = buffers_[used_++];
  // A communicator takes no memory back, so a buffer at least doubles.
  if (buffer.count() < count)
    buffer = group_.allocate(element, std::max(count, 2 * buffer.count()));
  return buffer[{0, count}];
}

base::Vector Activations::next_list(std::size_t count) {
  if (place_ != base::Place::device) return next_buffer(count, base::Element::int64);
  list_.resize(count);
  return base::Vector(std::span(list_));
}

base::Vector Activations::next_matrix(std::size_t width) {
  return next_buffer(samples_.size() * width, element_);
}

/// Simulated vectors have no elements; there, all batches have the same size.
Samples Activations::begin(Samples own) {
  used_ = 0;
  counts_.assign(std::size_t(group_.size()), own.size());
  const base::Vector counts = next_list(counts_.size());
  const bool real = counts.place() != base::Place::nowhere;
  counts.fill(double(own.size()));
  group_.all_gather(counts);
  if (real) std::ranges::copy(counts.as<std::int64_t>(), counts_.begin());
  samples_.resize(std::reduce(counts_.begin(), counts_.end()));
  const base::Vector numbers = next_list(samples_.size());
  if (real) std::ranges::copy(own, own_rows(numbers, 1).as<std::int64_t>().begin());
  group_.all_gather(numbers, counts_);
  if (real) std::ranges::copy(numbers.as<std::int64_t>(), samples_.begin());
  return samples_;
}

std::vector<std::size_t> Activations::row_lengths(std::size_t width) const {
  std::vector<std::size_t> lengths = counts_;
  for (std::size_t& length : lengths) length *= width;
  return lengths;
}

base::Range Activations::strip_of(int rank, std::size_t width) const {
  const base::Range columns = layout::even_part(width, group_.size(), rank);
  return {columns.begin * samples_.size(), columns.end * samples_.size()};
}

std::vector<std::size_t> Activations::strip_lengths(std::size_t width) const {
  std::vector<std::size_t> lengths(counts_.size());
  for (int rank = 0; rank < group_.size(); ++rank)
    lengths[std::size_t(rank)] = strip_of(rank, width).size();
  return lengths;
}

void Activations::rearrange(base::Vector whole, base::Vector strips, Direction direction) const {
  if (whole.empty()) return strips.fill(0);
  if (strips.place() == base::Place::nowhere) return strips.cast(whole);
  const std::size_t width = whole.count() / samples_.size();
  for (int rank = 0; rank < group_.size(); ++rank) {
    kernels::Matrix from(whole, samples_.size(), layout::even_part(width, group_.size(), rank));
    kernels::Matrix to(strips[strip_of(rank, width)], samples_.size());
    if (direction == Direction::into_whole) std::swap(from, to);
    kernels::batched(strips).cast_rows(to, from);
  }
}

base::Vector Activations::own_rows(base::Vector whole, std::size_t width) const {
  const auto own = counts_.begin() + group_.rank();
  const std::size_t first = std::reduce(counts_.begin(), own);
  return whole[{first * width, (first + *own) * width}];
}

base::Vector Activations::own_columns(base::Vector whole, std::size_t width) {
  const base::Vector strips = next_matrix(width);
  rearrange(whole, strips, Direction::into_strips);
  return strips[strip_of(group_.rank(), width)];
}

base::Vector Activations::all_gather_rows(base::Vector own, std::size_t width) {
  const base::Vector whole = next_matrix(width);
  if (!own.empty()) own_rows(whole, width).cast(own);
  group_.all_gather(whole, row_lengths(width));
  return whole;
}

base::Vector Activations::all_gather_columns(base::Vector own, std::size_t width) {
  const base::Vector strips = next_matrix(width), whole = next_matrix(width);
  if (!own.empty()) strips[strip_of(group_.rank(), width)].cast(own);
  group_.all_gather(strips, strip_lengths(width));
  rearrange(whole, strips, Direction::into_whole);
  return whole;
}

base::Vector Activations::reduce_scatter_rows(base::Vector whole, std::size_t width) {
  const base::Vector sum = next_matrix(width);
  whole.empty() ? sum.fill(0) : sum.cast(whole);
  group_.reduce_scatter(sum, row_lengths(width));
  return own_rows(sum, width);
}

base::Vector Activations::reduce_scatter_columns(base::Vector whole, std::size_t width) {
  const base::Vector strips = next_matrix(width);
  rearrange(whole, strips, Direction::into_strips);
  group_.reduce_scatter(strips, strip_lengths(width));
  return strips[strip_of(group_.rank(), width)];
}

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
    if (!layer.has_input_gradient()) return {};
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
    refuse(fmt::format(
        "hybrid.groups = {}: no block of this model is a single linear layer that trains, so a "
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
      .options = {whole(
          "groups", "0",
          "number of groups, which must divide `ranks`; 0: the number with the least traffic", 0)},
      .role = role,
      .traits = [](const Settings&) { return Traits{.one_model = true}; },
      .make = construct<Hybrid>,
      .holding = holding};
}

}  // namespace parajoule::methods::hybrid
