#include "training/train/job.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/methods/groups.h"
#include "parallel/methods/own_pace.h"
#include "training/data/subset.h"
#include "training/nn/archived.h"
#include "training/train/learnt.h"
#include "training/train/simulated_cluster.h"

namespace parajoule::train {
namespace {

class TimedTransfer final : public comm::Request::Transfer {
 public:
  TimedTransfer(comm::Request pending, Phases& phases)
      : pending_(std::move(pending)), phases_(phases) {}
  bool done() override { return pending_.done(); }
  void wait() override {
    if (!phases_.idle()) return pending_.wait();
    const auto span = phases_.enter(Phase::exposed_communication);
    pending_.wait();
  }
  void wait_or(const std::function<bool()>& enough) override {
    if (!phases_.idle()) return pending_.wait_or(enough);
    const auto span = phases_.enter(Phase::exposed_communication);
    pending_.wait_or(enough);
  }

 private:
  comm::Request pending_;
  Phases& phases_;
};

std::vector<methods::Role> roles_of(const experiment::Experiment& experiment,
                                    const comm::Communicator& group) {
  const methods::Entry& method = methods::method(experiment.method.name);
  const comm::Nodes nodes = group.nodes();
  std::vector<methods::Role> roles;
  for (int rank = 0; rank < group.size(); ++rank)
    roles.push_back(method.role(rank, group.size(), nodes, experiment.method.settings));
  return roles;
}

std::vector<int> trainers_of(const std::vector<methods::Role>& roles) {
  std::vector<std::pair<int, int>> numbered;
  for (int r = 0; r < std::ssize(roles); ++r)
    if (const auto number = roles[std::size_t(r)].trains) numbered.emplace_back(*number, r);
  std::ranges::sort(numbered);
  std::vector<int> trainers;
  for (const auto& [number, rank] : numbered) trainers.push_back(rank);
  return trainers;
}

std::unique_ptr<Device> open_device(const experiment::Experiment& experiment,
                                    comm::Communicator& world, const DeviceChoice& choice) {
  if (choice.gpu) return open_gpu(choice.gpu->index, experiment, world);
  return std::make_unique<Cpu>(world, choice.serves_gpus ? base::Place::device : base::Place::host);
}

}  // namespace

std::optional<Phases::Span> Timed::copying(base::Vector values) {
  if (!device_.stages_transfers() || values.place() != base::Place::device || !phases_.idle())
    return {};
  return phases_.enter(Phase::exposed_communication);
}

comm::Request Timed::timed(comm::Request pending) {
  return comm::Request(std::make_unique<TimedTransfer>(std::move(pending), phases_));
}

comm::Request Timed::start(const comm::Collective& call) {
  fault_.reach(FaultPlace::communication, step_);
  const auto span = copying(call.values);
  return timed(inner_->start(call));
}

comm::Request Timed::start_send(base::Vector values, int to, int tag) {
  const auto span = copying(values);
  return timed(inner_->start_send(values, to, tag));
}

comm::Request Timed::start_receive(base::Vector values, int from, int tag) {
  return timed(inner_->start_receive(values, from, tag));
}

comm::Communicator::Arrived Timed::await(int from, int tag) {
  if (!phases_.idle()) return inner_->await(from, tag);
  const auto span = phases_.enter(Phase::exposed_communication);
  return inner_->await(from, tag);
}

std::unique_ptr<comm::Communicator> Timed::group(std::span<const int> ranks) {
  return std::unique_ptr<comm::Communicator>(new Timed(inner_->group(ranks), *this));
}

std::unique_ptr<data::Dataset> open_data(const experiment::Experiment& experiment,
                                         data::Split split) {
  auto whole = data::kind(experiment.data.name).open(experiment.data.settings, split);
  cut_for_model(experiment, *whole);
  if (experiment.data_fraction == 1) return whole;
  return std::make_unique<data::Subset>(std::move(whole), experiment.data_fraction,
                                        experiment.seed);
}

Job::Job(const experiment::Experiment& experiment, comm::Communicator& world,
         const DeviceChoice& choice, SimulatedCluster* simulated)
    : experiment(experiment),
      simulated(simulated),
      device(open_device(experiment, world, choice)),
      phases(std::bind_front(&Device::when_done, device.get())),
      fault(InjectedFault::of_environment(world.rank())),
      group(*device, phases, fault),
      traits(methods::method(experiment.method.name).traits(experiment.method.settings)),
      part(roles_of(experiment, world)[std::size_t(world.rank())]),
      rounds(methods::rounds_of(roles_of(experiment, world))),
      trainers(trainers_of(roles_of(experiment, world))),
      together(part.trains ? world.group(trainers) : nullptr),
      training(simulated ? simulated->training : open_data(experiment, data::Split::training)),
      validation(simulated ? simulated->validation
                           : open_data(experiment, data::Split::validation)),
      batches(*training),
      task(objective_of(*training)->task()),
      model(experiment, *training, group, *device),
      rate(experiment.schedule.name, experiment.schedule.settings,
           {.learning_rate = experiment.learning_rate,
            .reference_batch_size = experiment.reference_batch_size,
            .global_batch_size = experiment.global_batch_size,
            .epochs = experiment.epochs,
            .samples = training->size()}),
      worker({.experiment = experiment,
              .group = group,
              .host = world,
              .device = *device,
              .model = model,
              .task = *task,
              .phases = phases,
              .fault = fault,
              .batches = batches,
              .samples = training->size(),
              .clips_own_gradient =
                  traits.accumulates || traits.serving == methods::Serving::updates}),
      driver(make_method(world), worker, part) {
  base::ensure(trainers.front() == 0, "rank 0 tells what is shared: it trains");
  data::need_alike(*training, *validation);
  model.initialise(experiment, *training);
}

std::unique_ptr<methods::Method> Job::make_method(comm::Communicator& world) {
  auto method = make_in_groups(methods::method(experiment.method.name), group,
                               experiment.method.settings, experiment.group_size);
  return simulated ? simulated->timed(std::move(method), world) : std::move(method);
}

bool Job::one_pace() const {
  return rounds.length == 1 && !methods::has_auto_speeds(experiment.method.settings);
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
  if (const auto loaders = model.loaders()) {
    shards.ranks = loaders->count();
    shards.rank = loaders->index_of(group.rank());
  }
  if (one_pace()) return shards;
  for (const int rank : trainers) shards.paces.push_back(rounds.steps[std::size_t(rank)]);
  return shards;
}

data::Loader::Options Job::training_options(std::int64_t epoch) const {
  data::View view = data::View::training(experiment.seed, epoch);
  view.axes = axes_of(model.net);
  return {.view = view,
          .threads = experiment.loader_threads,
          .on_bad_sample = experiment.on_bad_sample};
}

void Job::begin_epoch(const data::Shards& shards, std::int64_t epoch, std::int64_t first_step) {
  base::ensure(part.trains.has_value(), "a rank that serves takes no samples");
  batches.begin(data::training_pass(shards, experiment.seed, epoch, first_step),
                training_options(epoch));
}

std::optional<std::vector<nn::Score>> Job::evaluate(const data::Dataset& dataset,
                                                    std::int64_t epoch,
                                                    const Evaluation::Between& between) {
  Evaluation::Options options = evaluation_options(experiment, epoch, model.net, model.precision);
  options.upload = std::bind_front(&Device::upload, device.get());
  if (!all_train() && device->place_of_passes() == base::Place::device)  // Servers have no GPU.
    std::ranges::sort(options.readers.emplace(methods::Ranks{trainers}).all);
  Evaluation evaluation(group, dataset, *task, options);
  return model.evaluate(evaluation, between, [this](const at::Tensor& inputs) {
    return worker.blocks().evaluate(driver, inputs);
  });
}

void Job::fill_evaluated() {
  driver.evaluation_weights(model.copies.weights, model.copies.buffers);
  if (experiment.buffers == experiment::Buffers::first) {
    model.copies.buffers.copy(model.replica.buffers);  // the method may have left their mean
    group.broadcast(model.copies.buffers, trainers.front());
  } else {
    group.all_reduce(model.copies.buffers, part.trains ? 1.0 / double(trainers.size()) : 0);
  }
}

void Job::finish() {
  model.copies.buffers.copy(model.replica.buffers);
  driver.finish();
  if (experiment.buffers == experiment::Buffers::mean) return;
  model.replica.buffers.copy(model.copies.buffers);
  group.broadcast(model.replica.buffers, trainers.front());
}

void Job::save(base::Archive& archive, Saving saving) {
  model.save(archive);
  if (saving == Saving::together) archive.nest("method", lent_state(driver));
  archive.nest("schedule", lent_state(rate));
  archive.nest("loss_scale", lent_state(model.loss_scale));
  base::Archive samples = lent_state(worker);
  if (!speeds.empty()) {
    samples.put("ranks", std::int64_t(group.size()));
    samples.put("speeds", base::Vector(std::span(speeds)));
  }
  archive.nest("samples", samples);
}

void Job::load(std::string_view part, const base::Archive& archive) {
  if (part == "model")
    model.load(nn::flat_weights(archive, model.layout, model.net.order(), model.element), archive);
  if (part == "optimizer") model.load_optimizer(archive);
  if (part == "method") driver.load(archive);
  if (part == "schedule") rate.load(archive);
  if (part == "loss_scale") model.loss_scale.load(archive);
  if (part == "samples") worker.load(archive);
  if (part == "samples" && methods::has_auto_speeds(experiment.method.settings))
    load_speeds(archive);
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
