#include "training/train/model_state.h"

#include <functional>

#include <fmt/format.h>

#include "base/archive_views.h"
#include "base/error.h"
#include "metering/store/stages.h"
#include "parallel/optimize/catalog.h"
#include "training/nn/archived.h"
#include "training/nn/body.h"
#include "training/nn/catalog.h"
#include "training/nn/initialise.h"
#include "training/nn/profile.h"
#include "training/train/broadcast.h"
#include "training/train/learnt.h"

namespace parajoule::train {
namespace {

methods::Traits traits_of(const experiment::Choice& method) {
  return methods::method(method.name).traits(method.settings);
}

/// The method binds the blocks of a rank that holds only its shard.
nn::Replica bound(nn::Net& net, const methods::Held& held, base::Vector buffers) {
  if (held.kind == methods::Holding::Kind::shard)
    nn::bind_buffers(net, buffers);
  else
    nn::bind_to_values(net, {held.replica.weights, held.replica.gradients, buffers});
  return {held.own.weights, held.own.gradients, buffers};
}

/// In a checkpoint's vector of weights, the frozen ones follow all that train.
layout::Shard with_frozen(layout::Shard trained, const layout::Shard& frozen,
                          const layout::Layout& model) {
  const std::size_t first = model.parameter_count();
  for (const base::Range range : frozen.ranges)
    trained.add({first + range.begin, first + range.end});
  return trained;
}

base::Archive::Entry end_to_end(base::Vector first, base::Vector second) {
  base::Archive lent = base::Archive::borrowing();
  lent.lend("first", first);
  lent.lend("second", second);
  std::vector<base::Excerpt> excerpts;
  std::size_t count = 0;
  for (auto& [name, entry] : lent.entries()) {
    const std::size_t length = entry.size() / base::bytes_of(entry.element);
    if (length > 0) excerpts.push_back({std::move(entry), {0, length}, count});
    count += length;
  }
  return base::assembled(first.element(), count, std::move(excerpts));
}

void require_chain(std::string_view method, nn::Net& net, const data::Dataset& dataset) {
  if (const std::string_view why = why_no_chain(net, dataset); !why.empty())
    throw base::Error(
        base::Fault::usage,
        fmt::format("method = {}: runs each block of the model once, in a chain, but {}; use zero "
                    "with stage = 1 and neither microbatches nor recompute, or a method that does "
                    "not split the model",
                    method, why));
}

}  // namespace

nn::Net make_net(const experiment::Choice& model, const data::Dataset& dataset) {
  const data::Shape shape = dataset.shape();
  return nn::model(model.name)
      .make(model.settings,
            nn::Input{.channels = shape.channels, .height = shape.height, .width = shape.width},
            int(dataset.outputs()));
}

std::string_view why_no_chain(nn::Net& net, const data::Dataset& dataset) {
  if (!net.body().is_chain()) return nn::no_chain_reason;
  return objective_of(dataset)->passes() > 1 ? "this loss runs the model for several steps" : "";
}

layout::Layout layout_for(const experiment::Experiment& experiment, nn::Net& net,
                          const data::Dataset& dataset) {
  nn::freeze(net, experiment.freeze);
  const experiment::Choice& method = experiment.method;
  if (!traits_of(method).stages && !traits_of(method).shapes) return nn::layout_of(net);
  require_chain(method.name, net, dataset);
  layout::Layout layout = nn::profiled_layout_of(net);
  layout.target_width = std::size_t(dataset.target().shape.count());
  return layout;
}

methods::Holding holding_of(const experiment::Experiment& experiment, nn::Net& net,
                            const layout::Layout& layout, const data::Dataset& dataset, int rank,
                            int ranks) {
  const methods::Entry& method = methods::method(experiment.method.name);
  methods::Holding holding = methods::holding_of(method, experiment.method.settings, layout,
                                                 {rank, ranks, experiment.global_batch_size});
  if (holding.kind == methods::Holding::Kind::shard) require_chain(method.name, net, dataset);
  if (holding.splits_backward)
    throw base::Error(
        base::Fault::usage,
        "this schedule splits the backward pass into I and W, which the trainer cannot do; "
        "simulate it, export it to PyTorch, or train with order = \"interleaved\"");
  return holding;
}

nn::Replica allocate_replica(comm::Communicator& group, const layout::Layout& layout,
                             base::Element element) {
  return {.weights = group.allocate(element, layout.parameter_count()),
          .gradients = group.allocate(element, layout.parameter_count()),
          .buffers = group.allocate(element, layout.buffer_count())};
}

ModelState::ModelState(const experiment::Experiment& experiment, const data::Dataset& training,
                       comm::Communicator& group, Device& device)
    : precision(nn::precision(experiment.precision, device.place_of_passes())),
      element(nn::element_of(precision)),
      loss_scale(precision),
      net(make_net(experiment.model, training)),
      layout(layout_for(experiment, net, training)),
      frozen_layout(nn::frozen_layout_of(net)),
      held(holding_of(experiment, net, layout, training, group.rank(), group.size()), layout, group,
           element),
      frozen{.weights = held.own.frozen,
             .buffers = group.allocate(element, frozen_layout.buffer_count())},
      replica(bound(net, held, group.allocate(element, layout.buffer_count()))),
      copies{.weights = traits_of(experiment.method).one_model
                            ? replica.weights
                            : group.allocate(element, replica.weights.count()),
             .gradients = {},
             .buffers = group.allocate(element, layout.buffer_count())},
      optimizer(optimize::optimizer(experiment.optimizer.name)
                    .make(experiment.optimizer.settings, layout::layout_of(layout, held.shard),
                          std::bind_front(&Device::allocate, &device, element))),
      group_(group),
      evaluated_(held.split() ? net : make_net(experiment.model, training)) {
  nn::freeze(evaluated_, experiment.freeze);
  for (nn::Net* each : {&net, &evaluated_}) {
    if (!held.frozen) nn::bind_frozen(*each, frozen.weights);
    nn::bind_frozen_buffers(*each, frozen.buffers);
  }
}

void ModelState::initialise(const experiment::Experiment& experiment,
                            const data::Dataset& training) {
  if (experiment.start_from.empty()) {
    nn::initialise(net, experiment.seed, layout, held.shard, replica.weights);
    nn::initialise(net, experiment.seed, frozen_layout, held.frozen_of(layout), frozen.weights);
  }
  if (!held.split()) return nn::bind_to_values(evaluated_, copies);
  for (int rank = 0; group_.rank() == 0 && rank < group_.size(); ++rank) {
    const methods::Holding other =
        holding_of(experiment, net, layout, training, rank, group_.size());
    all_shards_.push_back(with_frozen(other.shard, other.frozen.value_or(layout::Shard()), layout));
  }
}

void ModelState::use_convolutions(const nn::Convolutions& layers) {
  nn::use_convolutions(net, layers);
  nn::use_convolutions(evaluated_, layers);
}

void ModelState::record_division(Recorder& recorder) const {
  if (const std::size_t trained = layout.parameter_count();
      layout.frozen_count() > 0 && group_.rank() == 0)
    recorder.note(store::Severity::note,
                  fmt::format("{} of {} weights train; the others are frozen", trained,
                              trained + layout.frozen_count()));
  if (held.stages.size() > 1) {
    std::vector<store::Stage> stages;
    for (const auto& [blocks, ranks] : held.stages)
      stages.push_back({.blocks = {int(blocks.begin), int(blocks.end) - 1},
                        .ranks = store::Stage::Numbers::of(ranks.all)});
    const store::Setting row = store::stages_setting(stages);
    recorder.found(row.key, row.value);
  } else if (held.split()) {
    recorder.found("data_parallel_groups", fmt::to_string(group_.size() / held.model_parallel));
  }
}

std::optional<methods::Ranks> ModelState::loaders() const {
  if (held.stages.empty()) return {};
  return held.stages.front().ranks;
}

double ModelState::sum_over_shards(double own) {
  return held.split() ? group_.all_reduce(own) : own;
}

void ModelState::sum_over_shards(base::Vector own) {
  if (held.split()) group_.all_reduce(own);
}

void ModelState::await_stages() {
  if (!held.stages.empty()) group_.barrier();
}

std::optional<std::vector<nn::Score>> ModelState::evaluate(Evaluation& evaluation,
                                                           const Evaluation::Between& between,
                                                           const nn::Task::Forward& of_method) {
  if (!held.split()) return evaluation.run(evaluated_, between);
  std::optional<methods::Ranks> readers;
  if (!held.stages.empty()) readers = held.stages.back().ranks;
  nn::bind_buffers(net, copies.buffers);
  auto scores = evaluation.run(net, between, of_method, readers);
  nn::bind_buffers(net, replica.buffers);
  return scores;
}

base::Archive ModelState::lend_unsharded() {
  return held.frozen ? nn::lend_buffers(net) : nn::lend_untrained(net);
}

base::Archive ModelState::lend_evaluated() {
  if (!held.split()) return nn::lend(evaluated_);
  nn::bind_buffers(net, copies.buffers);
  base::Archive unsharded = lend_unsharded();
  nn::bind_buffers(net, replica.buffers);
  return unsharded;
}

std::optional<Best> ModelState::open_best(const std::string& folder,
                                          comm::Communicator& control) const {
  if (!held.split() && control.rank() != 0) return {};
  Best best(folder);
  if (held.split()) best.agree(control);
  return best;
}

void ModelState::keep_best(Best& best, const Weights& weights, double loss,
                           Checkpoints& checkpoints, Recorder& recorder) const {
  if (held.split()) return best.keep_split(weights, loss, shard_with({}), checkpoints);
  try {
    best.keep(weights, loss, weights.epoch);
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::environment) throw;
    recorder.unwritten_checkpoint(error.what());
  }
}

void ModelState::save(base::Archive& archive) {
  if (held.split()) return archive.nest("model", lend_unsharded());
  archive.nest("model", nn::lend(net));
  archive.nest("optimizer", lent_state(*optimizer));
}

void ModelState::save_shard(base::Archive& shared, base::Archive& own) {
  if (!held.split()) return;
  Checkpoint shard = shard_with(lent_state(*optimizer));
  shared.entries().merge(shard.shared.entries());
  own.entries().merge(shard.own->entries());
}

/// This rank's shard of the weights and of the optimizer's vectors. The optimizer's count of steps
/// is that of the first rank with a shard, which is rank 0 unless its stage is frozen.
Checkpoint ModelState::shard_with(const base::Archive& of_optimizer) const {
  Checkpoint checkpoint;
  base::Archive vectors = base::Archive::borrowing();
  if (held.frozen)
    vectors.put("weights", end_to_end(replica.weights, frozen.weights));
  else
    vectors.lend("weights", replica.weights);
  for (const auto& [name, entry] : of_optimizer.entries())
    (entry.element == element ? vectors : checkpoint.shared).put("optimizer." + name, entry);
  if (layout.frozen_count() > 0) {
    const double first = group_.minimum(replica.weights.empty() ? group_.size() : group_.rank());
    checkpoint.shared = archive_of(int(first), group_, checkpoint.shared);
  }
  const layout::Layout none;
  const Partition partition{layout, held.frozen ? frozen_layout : none,
                            net.order() == nn::Order::channels_last, all_shards_};
  put_shard(partition, vectors, checkpoint.shared, checkpoint.own.emplace());
  return checkpoint;
}

layout::Shard ModelState::wanted_weights() const {
  return with_frozen(held.shard, held.frozen_of(layout), layout);
}

void ModelState::load(const base::Archive::Entry& flat_weights, const base::Archive& others) {
  nn::load_buffers(net, others);
  base::Archive own;
  own.put("weights", base::selected(flat_weights, held.shard.ranges));
  own.get("weights", replica.weights);
  if (frozen.weights.empty()) return;
  const base::Range tail{layout.parameter_count(), std::size_t(flat_weights.shape.at(0))};
  const base::Archive::Entry all_frozen =
      tail.size() > 0 ? base::selected(flat_weights, {tail})
                      : nn::flat_weights(others, frozen_layout, net.order(), element);
  own.put("frozen", base::selected(all_frozen, held.frozen_of(layout).ranges));
  own.get("frozen", frozen.weights);
}

/// An optimizer's entries of the weights' type have one element for each parameter.
void ModelState::load_optimizer(base::Archive archive) {
  const auto count = std::int64_t(layout.parameter_count());
  for (auto& [name, entry] : archive.entries())
    if (held.split() && entry.element == element)
      entry = base::selected(archive.at(name, element, {count}), held.shard.ranges);
  optimizer->load(archive);
}

}  // namespace parajoule::train
