#include "parallel/methods/pipeline/stages.h"

#include <algorithm>
#include <numeric>

#include "parallel/methods/pipeline/placement.h"

namespace parajoule::methods::pipeline {
namespace {

constexpr int batch_tag = 0;

base::Vector rows_of(base::Vector matrix, base::Range rows, std::size_t width) {
  return matrix[{rows.begin * width, rows.end * width}];
}

}  // namespace

Stages::Stages(Worker& worker, comm::Communicator& world)
    : worker_(worker),
      blocks_(worker.blocks()),
      world_(world),
      parameters_(
          worker, sharding_of(worker.layout(), all(), world.rank()), world,
          [&](int block) -> comm::Communicator& {
            const std::vector<int> users = users_of(std::size_t(block), worker.layout(), all());
            const int rank = world.rank();
            return group_of(std::ranges::binary_search(users, rank) ? users : std::vector{rank});
          }),
      mailbox_(world, worker.weights().element()) {}

comm::Communicator& Stages::group_of(const std::vector<int>& ranks) {
  auto& group = groups_[ranks];
  if (!group) group = world_.group(ranks);
  return *group;
}

/// Returns the size of each loader's batch, followed by all their samples. The loaders do not wait
/// for the other ranks. Simulated vectors have no elements; there, the batch is cut evenly.
std::vector<std::int64_t> Stages::batch_of(Ranks loaders) {
  const auto count = std::size_t(loaders.count);
  const bool real = worker_.weights().place() != base::Place::nowhere;
  std::vector<std::size_t> sizes(count);
  for (std::size_t i = 0; i < count && !real; ++i)
    sizes[i] =
        layout::even_part(std::size_t(worker_.progress().samples_of_all), loaders.count, int(i))
            .size();
  Mailbox::Buffer list;
  if (const int own = world_.rank() - loaders.first; loaders.contains(world_.rank())) {
    std::vector<int> ranks(count);
    std::iota(ranks.begin(), ranks.end(), loaders.first);
    const Mailbox::Buffer counted = mailbox_.take(base::Element::int64, count);
    counted.values.fill(double(blocks_.samples().size()));
    group_of(ranks).all_gather(counted.values);
    if (real) std::ranges::copy(counted.values.as<std::int64_t>(), sizes.begin());
    list = mailbox_.take(base::Element::int64, std::reduce(sizes.begin(), sizes.end(), count));
    list.values[{0, count}].copy(counted.values);
    const base::Vector samples = list.values[{count, list.values.count()}];
    if (real)
      std::ranges::copy(blocks_.samples(), samples.as<std::int64_t>().data() +
                                               std::reduce(sizes.begin(), sizes.begin() + own));
    group_of(ranks).all_gather(samples, sizes);
    for (int rank = own; rank < world_.size(); rank += loaders.count)
      if (!loaders.contains(rank)) mailbox_.send(list, rank, batch_tag);
  } else {
    const int loader = loaders.first + world_.rank() % loaders.count;
    list = mailbox_.take(base::Element::int64,
                         world_.await(loader, batch_tag).bytes / sizeof(std::int64_t));
    world_.receive(list.values, loader, batch_tag);
  }
  std::vector<std::int64_t> batch(sizes.begin(), sizes.end());
  batch.resize(list.values.count());
  if (real) std::ranges::copy(list.values.as<std::int64_t>(), batch.begin());
  return batch;
}

/// A microbatch has a part of each loader's batch. The longer parts go to the microbatches in turn.
void Stages::send_inputs(Ranks loaders, int microbatches, int first) {
  const base::Vector inputs = blocks_.inputs();
  const std::vector<std::int64_t> batch = batch_of(loaders);
  const Samples samples = Samples(batch).subspan(std::size_t(loaders.count));
  for (int index = 0; index < microbatches; ++index) {
    Flight& flight = flights_[first + index] = Flight();
    flight.loaded.first = loaders.first;
    flight.weight = samples.empty() ? 0 : 1 / double(samples.size());
    std::size_t before = 0;
    for (int loader = 0; loader < loaders.count; ++loader) {
      const auto size = std::size_t(batch[std::size_t(loader)]);
      const int turn =
          (index + microbatches - int(before % std::size_t(microbatches))) % microbatches;
      const base::Range part = layout::even_part(size, microbatches, turn);
      std::ranges::copy(samples.subspan(before + part.begin, part.size()),
                        std::back_inserter(flight.samples));
      flight.loaded.add(part.size());
      if (loaders.first + loader == world_.rank()) flight.own = part;
      before += size;
    }
    const Route route = route_to({0, Pass::forward, first + index});
    mailbox_.send(route, rows_of(inputs, flight.own, route.width));
  }
}

void Stages::feed(int microbatches, int first) {
  send_inputs(all().front().ranks, microbatches, first);
  const base::Vector targets = blocks_.targets();
  for (int microbatch = first; microbatch < first + microbatches; ++microbatch) {
    const Route route = route_to({last(), Pass::backward, microbatch});
    mailbox_.send(route, rows_of(targets, flights_.at(microbatch).own, route.width));
    if (all().back().ranks.contains(world_.rank())) mailbox_.expect(route);
  }
}

/// The loaders stand before the first stage and after the last, and compute the rows they have.
Spread Stages::spread_of(int stage, int microbatch) const {
  const Flight& flight = flights_.at(microbatch);
  if (stage < 0 || stage > last()) return flight.loaded;
  const Ranks ranks = all()[std::size_t(stage)].ranks;
  if (ranks.first == flight.loaded.first) return flight.loaded;
  Spread spread{ranks.first};
  for (int replica = 0; replica < ranks.count; ++replica)
    spread.add(
        layout::even_part(flight.samples.size(), ranks.count, (replica + microbatch) % ranks.count)
            .size());
  return spread;
}

Microbatch Stages::own_part(Action action) const {
  const base::Range rows = spread_of(action.stage, action.microbatch).of(world_.rank());
  return {Samples(flights_.at(action.microbatch).samples).subspan(rows.begin, rows.size()),
          action.microbatch};
}

/// The last stage's backward pass gets the targets.
Route Stages::route_to(Action action) const {
  const auto [stage, pass, microbatch] = action;
  const layout::Layout& model = worker_.layout();
  const base::Range blocks = all()[std::size_t(stage)].blocks;
  const bool back = pass != Pass::forward;
  return {.tag = batch_tag + 1 + 2 * (microbatch * (last() + 1) + stage) + int(back),
          .from = spread_of(back ? stage + 1 : stage - 1, microbatch),
          .to = spread_of(stage, microbatch),
          .width = back && stage == last() ? model.target_width
                                           : model.width_before(back ? blocks.end : blocks.begin)};
}

void Stages::expect(Action action) {
  if (action.pass == Pass::forward || (action.pass != Pass::weights && action.stage < last()))
    mailbox_.expect(route_to(action));
}

base::Vector Stages::run_blocks(Action action, const Stash& stash) {
  const Microbatch part = own_part(action);
  const base::Range blocks = all()[std::size_t(action.stage)].blocks;
  base::Vector x = stash.input.values;
  for (int block = int(blocks.begin); block < int(blocks.end) && !part.samples.empty(); ++block) {
    mailbox_.poll();
    parameters_.await_weights(block);
    x = blocks_.forward(block, part, x);
    if (stash.recompute) blocks_.discard(block, part);
  }
  return x;
}

void Stages::compute_loss(Action action, base::Vector output, Stash& stash) {
  const Mailbox::Buffer targets =
      mailbox_.receive(route_to({last(), Pass::backward, action.microbatch}));
  if (const Microbatch part = own_part(action); !part.samples.empty())
    stash.loss_gradient =
        blocks_.loss(part, output, targets.values,
                     double(part.samples.size()) * flights_.at(part.number).weight);
}

void Stages::forward(Action action, bool recompute) {
  Stash& stash = stashes_[{action.stage, action.microbatch}];
  stash = {.input = mailbox_.receive(route_to(action)), .recompute = recompute};
  const base::Vector output = run_blocks(action, stash);
  if (action.stage < last())
    mailbox_.send(route_to({action.stage + 1, Pass::forward, action.microbatch}), output);
  else if (!recompute)
    compute_loss(action, output, stash);
}

/// The running statistics have seen this microbatch already.
void Stages::repeat_forward(Action action, Stash& stash) {
  const base::Vector statistics = worker_.buffers();
  const Mailbox::Buffer before = mailbox_.take(statistics.element(), statistics.count());
  if (!statistics.empty()) before.values.copy(statistics);
  stash.recompute = false;
  const base::Vector output = run_blocks(action, stash);
  if (action.stage == last()) compute_loss(action, output, stash);
  if (!statistics.empty()) statistics.copy(before.values);
}

void Stages::backward(Action action, const std::function<void(int)>& done) {
  const auto [stage, pass, microbatch] = action;
  Stash& stash = stashes_.at({stage, microbatch});
  if (stash.recompute) repeat_forward(action, stash);
  Mailbox::Buffer received;
  if (stage < last() && pass != Pass::weights) received = mailbox_.receive(route_to(action));
  base::Vector gradient = stage < last() ? received.values : stash.loss_gradient;
  const Microbatch part = own_part(action);
  const base::Range blocks = all()[std::size_t(stage)].blocks;
  for (int block = int(blocks.end) - 1; block >= int(blocks.begin); --block) {
    mailbox_.poll();
    if (!part.samples.empty()) gradient = blocks_.backward(block, part, gradient, pass);
    if (block == int(blocks.begin) && stage > 0 && pass != Pass::weights)
      mailbox_.send(route_to({stage - 1, pass, microbatch}), gradient);
    done(block);
  }
  if (action.frees()) stashes_.erase({stage, microbatch});
}

base::Vector Stages::evaluate(const schedule::Row& row, int microbatches) {
  parameters_.start_gathers();
  const std::size_t width = worker_.layout().width_before(worker_.layout().blocks.size());
  const Mailbox::Buffer outputs =
      mailbox_.take(worker_.weights().element(), blocks_.samples().size() * width);
  send_inputs(all().back().ranks, microbatches, 0);
  for (const Action& action : row) {
    if (action.pass != Pass::forward) continue;
    const Stash stash{mailbox_.receive(route_to(action))};
    const base::Vector output = run_blocks(action, stash);
    if (action.stage < last())
      mailbox_.send(route_to({action.stage + 1, Pass::forward, action.microbatch}), output);
    else if (!output.empty())
      rows_of(outputs.values, flights_.at(action.microbatch).own, width).cast(output);
  }
  for (int block = 0; block < parameters_.count(); ++block) parameters_.await_weights(block);
  flush();
  return outputs.values;
}

void Stages::share_statistics() {
  const base::Vector own = worker_.buffers();
  if (own.empty()) return;
  const Mailbox::Buffer means = mailbox_.take(own.element(), own.count());
  const auto range_of = [&](const Stage& stage) {
    const std::vector<layout::Block>& blocks = worker_.layout().blocks;
    return base::Range{blocks[stage.blocks.begin].buffers.begin,
                       blocks[stage.blocks.end - 1].buffers.end};
  };
  means.values.fill(0);
  for (const Stage& stage : all())
    if (stage.ranks.contains(world_.rank()))
      means.values[range_of(stage)].add(own[range_of(stage)], 1.0 / stage.ranks.count);
  world_.all_reduce(means.values);
  for (const Stage& stage : all())
    if (!stage.ranks.contains(world_.rank()))
      own[range_of(stage)].copy(means.values[range_of(stage)]);
}

}  // namespace parajoule::methods::pipeline
