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

Stages::Stages(Worker& worker, comm::Communicator& world, Flow flow)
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
      mailbox_(world, worker.weights()),
      relays_(flow == Flow::continuous && ordered()) {}

comm::Communicator& Stages::group_of(const std::vector<int>& ranks) {
  auto& group = groups_[ranks];
  if (!group) group = world_.group(ranks);
  return *group;
}

std::size_t Stages::Flight::rows_before(int loader) const {
  return layout::even_part(batch->starts[std::size_t(loader)], microbatches, index).size();
}

base::Range Stages::Flight::loaded_by(int rank) const {
  if (!batch->loaders.contains(rank)) return {};
  const auto loader = std::size_t(batch->loaders.index_of(rank));
  const std::size_t before = batch->starts[loader];
  const int turn = (index + microbatches - int(before % std::size_t(microbatches))) % microbatches;
  return layout::even_part(batch->starts[loader + 1] - before, microbatches, turn);
}

/// The loaders send the size of each one's batch, followed by all their samples, and do not wait
/// for the other ranks. Simulated vectors have no elements; there, the batch is cut evenly.
Stages::Batch Stages::batch_of(const Ranks& loaders) {
  const auto count = std::size_t(loaders.count());
  const bool real = worker_.weights().place() != base::Place::nowhere;
  std::vector<std::size_t> sizes(count);
  for (std::size_t i = 0; i < count && !real; ++i)
    sizes[i] =
        layout::even_part(std::size_t(worker_.progress().samples_of_all), loaders.count(), int(i))
            .size();
  Mailbox::Buffer list;
  if (const int own = loaders.index_of(world_.rank()); own < loaders.count()) {
    const Mailbox::Buffer counted = mailbox_.take_list(count);
    counted.values.fill(double(blocks_.samples().size()));
    group_of(loaders.all).all_gather(counted.values);
    if (real) std::ranges::copy(counted.values.as<std::int64_t>(), sizes.begin());
    list = mailbox_.take_list(std::reduce(sizes.begin(), sizes.end(), count));
    list.values[{0, count}].copy(counted.values);
    const base::Vector samples = list.values[{count, list.values.count()}];
    if (real)
      std::ranges::copy(blocks_.samples(), samples.as<std::int64_t>().data() +
                                               std::reduce(sizes.begin(), sizes.begin() + own));
    group_of(loaders.all).all_gather(samples, sizes);
    for (int rank = own; rank < world_.size(); rank += loaders.count())
      if (!loaders.contains(rank)) mailbox_.send(list, rank, batch_tag);
  } else {
    const int loader = loaders[world_.rank() % loaders.count()];
    list = mailbox_.take_list(world_.await(loader, batch_tag).bytes / sizeof(std::int64_t));
    world_.receive(list.values, loader, batch_tag);
  }
  Batch batch{loaders, {0}, {}};
  if (real) {
    const auto values = list.values.as<std::int64_t>();
    std::ranges::copy(values.first(count), sizes.begin());
    batch.samples.assign(values.begin() + loaders.count(), values.end());
  }
  std::partial_sum(sizes.begin(), sizes.end(), std::back_inserter(batch.starts));
  return batch;
}

void Stages::send_inputs(const Ranks& loaders, int microbatches, int first) {
  const base::Vector inputs = blocks_.inputs();
  const auto batch = std::make_shared<const Batch>(batch_of(loaders));
  for (int index = 0; index < microbatches; ++index) {
    const Flight& flight = flights_[first + index] = {batch, index, microbatches};
    const Route route = route_to({0, Pass::forward, first + index});
    mailbox_.send(route, rows_of(inputs, flight.loaded_by(world_.rank()), route.width));
    if (ordered() && route.to.ranks.contains(world_.rank())) mailbox_.expect(route);
  }
}

void Stages::feed(int microbatches, int first) {
  send_inputs(all().front().ranks, microbatches, first);
  const base::Vector targets = blocks_.targets();
  for (int microbatch = first; microbatch < first + microbatches; ++microbatch) {
    const Route route = targets_to(relays_ ? 0 : last(), microbatch);
    mailbox_.send(route,
                  rows_of(targets, flights_.at(microbatch).loaded_by(world_.rank()), route.width));
    if (route.to.ranks.contains(world_.rank())) mailbox_.expect(route);
  }
}

/// The loaders stand before the first stage and after the last, and compute the rows they have.
Spread Stages::spread_of(int stage, int microbatch) const {
  const Flight& flight = flights_.at(microbatch);
  const Ranks& loaders = flight.batch->loaders;
  const Ranks& ranks = stage < 0 || stage > last() ? loaders : all()[std::size_t(stage)].ranks;
  if (ranks[0] == loaders[0])
    return {ranks, [&flight](int loader) { return flight.rows_before(loader); }};
  // Replica i takes part i + microbatch of a cycle of even parts, so the longer ones go round.
  const auto begin = [rows = flight.rows_before(loaders.count()), count = ranks.count()](int part) {
    return std::size_t(part / count) * rows + layout::even_part(rows, count, part % count).begin;
  };
  return {ranks, [=](int replica) { return begin(microbatch + replica) - begin(microbatch); }};
}

Microbatch Stages::own_part(Action action) {
  Flight& flight = flights_.at(action.microbatch);
  std::vector<std::int64_t>& samples = flight.samples[action.stage];
  if (!samples.empty()) return {samples, action.microbatch};
  const base::Range rows = spread_of(action.stage, action.microbatch).of(world_.rank());
  samples.resize(rows.size());
  if (const Batch& batch = *flight.batch; !batch.samples.empty()) {
    const Spread loaded = spread_of(-1, action.microbatch);
    for (const int loader : loaded.holders(rows)) {
      const auto [begin, end] = loaded.at(loader);
      const std::size_t first =
          batch.starts[std::size_t(loader)] + flight.loaded_by(batch.loaders[loader]).begin;
      for (std::size_t row = std::max(begin, rows.begin); row < std::min(end, rows.end); ++row)
        samples[row - rows.begin] = batch.samples[first + row - begin];
    }
  }
  return {samples, action.microbatch};
}

/// The last stage's backward pass gets the targets, and a stage without one gets nothing.
Route Stages::route_to(Action action) const {
  const auto [stage, pass, microbatch] = action;
  const layout::Layout& model = worker_.layout();
  const base::Range blocks = all()[std::size_t(stage)].blocks;
  const bool back = pass != Pass::forward;
  std::size_t width = model.width_before(back ? blocks.end : blocks.begin);
  if (back && !model.blocks[blocks.end - 1].has_backward()) width = 0;
  return {.tag = batch_tag + 1 + 2 * (microbatch * (last() + 1) + stage) + int(back),
          .from = spread_of(back ? stage + 1 : stage - 1, microbatch),
          .to = spread_of(stage, microbatch),
          .width = back && stage == last() ? model.target_width : width};
}

Route Stages::targets_to(int stage, int microbatch) const {
  if (!relays_) return route_to({stage, Pass::backward, microbatch});
  Route route = route_to({stage, Pass::forward, microbatch});
  route.tag = -route.tag;
  route.width = worker_.layout().target_width;
  return route;
}

void Stages::expect(Action action) {
  if (action.pass == Pass::forward || (action.pass != Pass::weights && action.stage < last()))
    mailbox_.expect(route_to(action));
  if (relays_ && action.pass == Pass::forward)
    mailbox_.expect(targets_to(action.stage, action.microbatch));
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
  const Mailbox::Buffer targets = mailbox_.receive(targets_to(last(), action.microbatch));
  if (const Microbatch part = own_part(action); !part.samples.empty())
    stash.loss_gradient = blocks_.loss(
        part, output, targets.values,
        double(part.samples.size()) / double(flights_.at(part.number).batch->starts.back()));
}

void Stages::forward(Action action, bool recompute) {
  Stash& stash = stashes_[{action.stage, action.microbatch}];
  stash = {.input = mailbox_.receive(route_to(action)), .recompute = recompute};
  const base::Vector output = run_blocks(action, stash);
  if (action.stage < last())
    mailbox_.send(route_to({action.stage + 1, Pass::forward, action.microbatch}), output);
  else if (!recompute)
    compute_loss(action, output, stash);
  if (relays_ && action.stage < last()) {
    const Mailbox::Buffer targets = mailbox_.receive(targets_to(action.stage, action.microbatch));
    mailbox_.send(targets_to(action.stage + 1, action.microbatch), targets.values);
  }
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
  const base::Range blocks = all()[std::size_t(stage)].blocks;
  if (stash.recompute && worker_.layout().blocks[blocks.end - 1].has_backward())
    repeat_forward(action, stash);
  Mailbox::Buffer received;
  if (stage < last() && pass != Pass::weights) received = mailbox_.receive(route_to(action));
  base::Vector gradient = stage < last() ? received.values : stash.loss_gradient;
  const Microbatch part = own_part(action);
  for (int block = int(blocks.end) - 1; block >= int(blocks.begin); --block) {
    mailbox_.poll();
    if (!part.samples.empty()) gradient = blocks_.backward(block, part, gradient, pass);
    if (block == int(blocks.begin) && stage > 0 && pass != Pass::weights)
      send_back({stage - 1, pass, microbatch}, gradient);
    done(block);
  }
  if (action.frees()) stashes_.erase({stage, microbatch});
}

void Stages::send_back(Action receiver, base::Vector gradient) {
  const Route route = route_to(receiver);
  if (!relays_ || route.to.ranks.contains(world_.rank())) return mailbox_.send(route, gradient);
  const Mailbox::Buffer copy = mailbox_.take(worker_.weights().element(), gradient.count());
  if (!gradient.empty()) copy.values.cast(gradient);
  held_back_ = {receiver, copy};
}

void Stages::send_gradient() {
  if (const auto held = std::exchange(held_back_, std::nullopt))
    mailbox_.send(route_to(held->first), held->second.values);
}

base::Vector Stages::evaluate(const schedule::Row& row, int microbatches,
                              std::span<const schedule::Row> arrivals) {
  parameters_.start_gathers();
  const std::size_t width = worker_.layout().width_before(worker_.layout().blocks.size());
  const Mailbox::Buffer outputs =
      mailbox_.take(worker_.weights().element(), blocks_.samples().size() * width);
  send_inputs(all().back().ranks, microbatches, 0);
  for (std::size_t at = 0; const Action& action : row) {
    if (ordered() && !arrivals.empty())
      for (const Action& receiver : arrivals[at++])
        if (receiver.pass == Pass::forward) expect(receiver);
    if (action.pass != Pass::forward) continue;
    const Stash stash{mailbox_.receive(route_to(action))};
    const base::Vector output = run_blocks(action, stash);
    if (action.stage < last())
      mailbox_.send(route_to({action.stage + 1, Pass::forward, action.microbatch}), output);
    else if (!output.empty())
      rows_of(outputs.values, flights_.at(action.microbatch).loaded_by(world_.rank()), width)
          .cast(output);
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
      means.values[range_of(stage)].add(own[range_of(stage)], 1.0 / stage.ranks.count());
  world_.all_reduce(means.values);
  for (const Stage& stage : all())
    if (!stage.ranks.contains(world_.rank()))
      own[range_of(stage)].copy(means.values[range_of(stage)]);
}

}  // namespace parajoule::methods::pipeline
