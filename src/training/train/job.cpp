#include "training/train/job.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/archive_views.h"
#include "base/error.h"
#include "parallel/methods/own_pace.h"
#include "parallel/optimize/catalog.h"
#include "training/data/following.h"
#include "training/data/subset.h"
#include "training/nn/archived.h"
#include "training/nn/body.h"
#include "training/nn/catalog.h"
#include "training/nn/initialise.h"
#include "training/nn/precision.h"
#include "training/nn/profile.h"
#include "training/train/task_of.h"

namespace parajoule::train {
namespace {

methods::Role part_of(const experiment::Experiment& experiment, const comm::Communicator& group,
                      int rank) {
  return methods::method(experiment.strategy.name)
      .role(rank, group.size(), group.nodes(), experiment.strategy.settings);
}

methods::Rounds rounds_of(const experiment::Experiment& experiment,
                          const comm::Communicator& group) {
  std::vector<methods::Role> parts;
  for (int r = 0; r < group.size(); ++r) parts.push_back(part_of(experiment, group, r));
  return methods::rounds_of(parts);
}

std::vector<int> trainers_of(const experiment::Experiment& experiment,
                             const comm::Communicator& group) {
  std::vector<std::pair<int, int>> numbered;
  for (int r = 0; r < group.size(); ++r)
    if (const auto number = part_of(experiment, group, r).trains) numbered.emplace_back(*number, r);
  std::ranges::sort(numbered);
  std::vector<int> trainers;
  for (const auto& [number, rank] : numbered) trainers.push_back(rank);
  return trainers;
}

/// The method binds the blocks of a rank that holds only its shard.
nn::Replica bound(nn::Net& net, const methods::Held& held, base::Vector buffers) {
  if (held.kind == methods::Holding::Kind::shard)
    nn::bind_buffers(net, buffers);
  else
    nn::bind_to_values(net, {held.replica.weights, held.replica.gradients, buffers});
  return {held.own.weights, held.own.gradients, buffers};
}

void require_chain(std::string_view method, nn::Net& net, const data::Dataset& dataset) {
  if (const std::string_view why = why_no_chain(net, dataset); !why.empty())
    throw base::Error(
        base::Fault::usage,
        fmt::format("method = {}: runs each block of the model once, in a chain, but {}; use zero "
                    "with stage = 1, or a method that does not split the model",
                    method, why));
}

}  // namespace

std::unique_ptr<data::Dataset> open_data(const experiment::Experiment& experiment,
                                         data::Split split) {
  auto whole = data::kind(experiment.data.name).open(experiment.data.settings, split);
  cut_for_model(experiment, *whole);
  if (experiment.data_fraction == 1) return whole;
  return std::make_unique<data::Subset>(std::move(whole), experiment.data_fraction,
                                        experiment.seed);
}

nn::Net make_net(const experiment::Experiment& experiment, const data::Dataset& dataset) {
  const data::Shape shape = dataset.shape();
  return nn::model(experiment.model.name)
      .make(experiment.model.settings,
            nn::Input{.channels = shape.channels, .height = shape.height, .width = shape.width},
            int(dataset.outputs()));
}

std::string_view why_no_chain(nn::Net& net, const data::Dataset& dataset) {
  if (!net.body().is_chain()) return nn::no_chain_reason;
  const auto* weather = dynamic_cast<const data::Following*>(&dataset.whole());
  return weather && weather->steps() > 1 ? "this loss runs the model for several steps" : "";
}

layout::Layout layout_for(const experiment::Experiment& experiment, nn::Net& net,
                          const data::Dataset& dataset) {
  const experiment::Choice& method = experiment.strategy;
  if (!methods::method(method.name).traits(method.settings).stages) return nn::layout_of(net);
  require_chain(method.name, net, dataset);
  layout::Layout layout = nn::profiled_layout_of(net);
  layout.target_width = std::size_t(dataset.target().shape.count());
  return layout;
}

methods::Holding holding_of(const experiment::Experiment& experiment, nn::Net& net,
                            const layout::Layout& layout, const data::Dataset& dataset, int rank,
                            int ranks) {
  const methods::Entry& method = methods::method(experiment.strategy.name);
  methods::Holding holding = methods::holding_of(method, experiment.strategy.settings, layout,
                                                 {rank, ranks, experiment.global_batch_size});
  if (holding.kind == methods::Holding::Kind::shard) require_chain(method.name, net, dataset);
  if (holding.splits_backward)
    throw base::Error(
        base::Fault::usage,
        "this schedule splits the backward pass into I and W, which the trainer cannot do; "
        "simulate it, export it to PyTorch, or train with order = \"interleaved\"");
  return holding;
}

Job::Job(const experiment::Experiment& experiment, comm::Communicator& world,
         std::optional<int> gpu)
    : experiment(experiment),
      device(gpu ? open_gpu(*gpu, experiment, world) : std::make_unique<Cpu>(world)),
      phases(std::bind_front(&Device::when_done, device.get())),
      fault(InjectedFault::of_environment(world.rank())),
      group(device->world(), phases, fault),
      method(methods::method(experiment.strategy.name)),
      traits(method.traits(experiment.strategy.settings)),
      part(part_of(experiment, world, world.rank())),
      rounds(rounds_of(experiment, world)),
      trainers(trainers_of(experiment, world)),
      together(part.trains ? world.group(trainers) : nullptr),
      training(open_data(experiment, data::Split::training)),
      validation(open_data(experiment, data::Split::validation)),
      batches(*training),
      precision(nn::precision(experiment.precision, device->place())),
      loss_scale(precision),
      element(nn::element_of(precision)),
      task(task_of(*training)),
      net(make_net(experiment, *training)),
      evaluated(method.splits() ? net : make_net(experiment, *training)),
      axes(net.order() == nn::Order::channels_last ? data::Axes::channels_last
                                                   : data::Axes::channels_first),
      layout(layout_for(experiment, net, *training)),
      held(holding_of(experiment, net, layout, *training, world.rank(), world.size()), layout,
           group, element),
      replica(bound(net, held, group.allocate(element, layout.buffer_count()))),
      copies{.weights = traits.one_model ? replica.weights
                                         : group.allocate(element, replica.weights.count()),
             .gradients = {},
             .buffers = group.allocate(element, layout.buffer_count())},
      optimizer(optimize::optimizer(experiment.optimizer.name)
                    .make(experiment.optimizer.settings, layout::layout_of(layout, held.shard),
                          [this](std::size_t count) { return device->allocate(element, count); })),
      rate(experiment.schedule.name, experiment.schedule.settings,
           {.learning_rate = experiment.learning_rate,
            .reference_batch_size = experiment.reference_batch_size,
            .global_batch_size = experiment.global_batch_size,
            .epochs = experiment.epochs,
            .samples = training->size()}),
      worker({.group = group,
              .host = world,
              .device = *device,
              .net = net,
              .held = held,
              .buffers = replica.buffers,
              .layout = layout,
              .task = *task,
              .optimizer = *optimizer,
              .momentum = optimize::momentum(experiment.optimizer.settings),
              .phases = phases,
              .fault = fault,
              .precision = precision,
              .on_no_gradient = experiment.on_no_gradient,
              .loss_scale = loss_scale,
              .batches = batches,
              .samples = training->size(),
              .clip_norm = experiment.clip_norm,
              .clips_own_gradient =
                  traits.accumulates || traits.serving == methods::Serving::updates}),
      driver(method.make(group, experiment.strategy.settings), worker, part) {
  check_and_initialise();
}

void Job::check_and_initialise() {
  base::ensure(trainers.front() == 0, "rank 0 tells what is shared: it trains");
  data::need_alike(*training, *validation);
  nn::initialise(net, experiment.seed, layout, held.shard, replica.weights);
  if (!held.split()) nn::bind_to_values(evaluated, copies);
  for (int rank = 0; held.split() && group.rank() == 0 && rank < group.size(); ++rank)
    all_shards.push_back(holding_of(experiment, net, layout, *training, rank, group.size()).shard);
}

bool Job::one_pace() const {
  return rounds.length == 1 && !methods::has_auto_speeds(experiment.strategy.settings);
}

void Job::share_by(std::vector<double> measured) {
  speeds = std::move(measured);
  rounds = methods::rounds_by_speed(speeds);
}

data::Shards Job::shards(std::int64_t epoch, std::int64_t before) const {
  data::Shards shards{.samples = training->size(),
                      .global_batch_size = rate.global_batch_size(epoch),
                      .ranks = int(trainers.size()),
                      .rank = part.trains.value_or(0),
                      .round = rounds.length,
                      .before = before};
  if (!held.stages.empty()) {
    const methods::Ranks& loaders = held.stages.front().ranks;
    shards.ranks = loaders.count();
    shards.rank = loaders.index_of(group.rank());
  }
  if (one_pace()) return shards;
  for (const int rank : trainers) shards.paces.push_back(rounds.steps[std::size_t(rank)]);
  return shards;
}

data::Loader::Options Job::loader_options() const {
  return {.threads = experiment.loader_threads, .on_bad_sample = experiment.on_bad_sample};
}

data::Loader::Options Job::training_options(std::int64_t epoch) const {
  data::Loader::Options options = loader_options();
  options.view = data::View::training(experiment.seed, epoch);
  options.view.axes = axes;
  return options;
}

void Job::begin_epoch(const data::Shards& shards, std::int64_t epoch, std::int64_t first_step) {
  base::ensure(part.trains.has_value(), "a rank that serves takes no samples");
  batches.begin(data::training_pass(shards, experiment.seed, epoch, first_step),
                training_options(epoch));
}

std::optional<std::vector<nn::Score>> Job::evaluate(const data::Dataset& dataset,
                                                    std::int64_t epoch,
                                                    const Evaluation::Between& between) {
  data::View view = experiment.augment_validation ? data::View::training(experiment.seed, epoch)
                                                  : data::View::evaluation();
  view.axes = axes;
  Evaluation evaluation{
      group,
      dataset,
      *task,
      {.chunk_size = experiment.evaluation_batch_size,
       .view = view,
       .precision = precision,
       .loader = loader_options(),
       .readers = held.stages.empty() ? std::nullopt : std::optional(held.stages.back().ranks),
       .upload = std::bind_front(&Device::upload, device.get())}};
  if (!held.split()) return evaluation.run(evaluated, between);
  nn::bind_buffers(net, copies.buffers);
  auto scores = evaluation.run(net, between, [this](const at::Tensor& inputs) {
    return worker.blocks().evaluate(driver, inputs);
  });
  nn::bind_buffers(net, replica.buffers);
  return scores;
}

void Job::fill_evaluated() {
  driver.evaluation_weights(copies.weights, copies.buffers);
  if (experiment.buffers == experiment::Buffers::first) {
    copies.buffers.copy(replica.buffers);  // the method may have left their mean
    group.broadcast(copies.buffers, trainers.front());
  } else {
    group.all_reduce(copies.buffers, part.trains ? 1.0 / double(trainers.size()) : 0);
  }
}

base::Archive Job::lend_evaluated() {
  if (!held.split()) return nn::lend(evaluated);
  nn::bind_buffers(net, copies.buffers);
  base::Archive buffers = nn::lend_buffers(net);
  nn::bind_buffers(net, replica.buffers);
  return buffers;
}

void Job::finish() {
  copies.buffers.copy(replica.buffers);
  driver.finish();
  if (experiment.buffers == experiment::Buffers::mean) return;
  replica.buffers.copy(copies.buffers);
  group.broadcast(replica.buffers, trainers.front());
}

void Job::save(base::Archive& archive, std::string_view without) {
  const auto nested = [&](std::string_view prefix, const auto& fill) {
    if (prefix == without) return;
    base::Archive part = base::Archive::borrowing();
    fill(part);
    archive.nest(prefix, part);
  };
  archive.nest("model", held.split() ? nn::lend_buffers(net) : nn::lend(net));
  nested("optimizer", [&](base::Archive& part) { optimizer->save(part); });
  nested("strategy", [&](base::Archive& part) { driver.save(part); });
  nested("schedule", [&](base::Archive& part) { rate.save(part); });
  nested("loss_scale", [&](base::Archive& part) { loss_scale.save(part); });
  nested("samples", [&](base::Archive& part) {
    worker.save(part);
    if (speeds.empty()) return;
    part.put("ranks", std::int64_t(group.size()));
    part.put("speeds", base::Vector(std::span(speeds)));
  });
}

void Job::load(std::string_view part, const base::Archive& archive) {
  if (part == "model") load_model(nn::flat_weights(archive, layout, net.order(), element), archive);
  if (part == "optimizer") load_optimizer(archive);
  if (part == "strategy") driver.load(archive);
  if (part == "schedule") rate.load(archive);
  if (part == "loss_scale") loss_scale.load(archive);
  if (part == "samples") worker.load(archive);
  if (part == "samples" && methods::has_auto_speeds(experiment.strategy.settings))
    load_speeds(archive);
}

void Job::load_model(const base::Archive::Entry& flat_weights, const base::Archive& buffers) {
  nn::load_buffers(net, buffers);
  base::Archive own;
  own.put("weights", base::selected(flat_weights, held.shard.ranges));
  own.get("weights", replica.weights);
}

/// An optimizer's entries of the weights' type have one element for each parameter.
void Job::load_optimizer(base::Archive archive) {
  const auto count = std::int64_t(layout.parameter_count());
  for (auto& [name, entry] : archive.entries())
    if (held.split() && entry.element == element)
      entry = base::selected(archive.at(name, element, {count}), held.shard.ranges);
  optimizer->load(archive);
}

/// The position in an epoch says which samples are left only with the shares that led to it.
void Job::load_speeds(const base::Archive& archive) {
  if (const std::int64_t ranks = archive.whole("ranks"); ranks != group.size())
    throw base::Error(
        base::Fault::input,
        fmt::format("{0}: contains a checkpoint whose speeds were measured with ranks = {1}, and "
                    "this run has {2}: start with ranks = {1}, give this run another name, or "
                    "remove the folder to start from scratch",
                    experiment.folder, ranks, group.size()));
  std::vector<double> stored(std::size_t(group.size()));
  archive.get("speeds", base::Vector(std::span(stored)));
  share_by(std::move(stored));
}

}  // namespace parajoule::train
