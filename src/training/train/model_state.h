#pragma once

// The model of an experiment, and what one rank holds of it.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/archive.h"
#include "parallel/comm/communicator.h"
#include "parallel/layout/layout.h"
#include "parallel/methods/holding.h"
#include "parallel/optimize/optimizer.h"
#include "runs/experiment/experiment.h"
#include "training/data/dataset.h"
#include "training/nn/convolution_choice.h"
#include "training/nn/loss_scale.h"
#include "training/nn/net.h"
#include "training/nn/precision.h"
#include "training/nn/replica.h"
#include "training/train/device.h"
#include "training/train/evaluation.h"
#include "training/train/recorder.h"
#include "training/train/weights.h"

namespace parajoule::train {

/// The model for such samples, with all weights zero.
nn::Net make_net(const experiment::Choice& model, const data::Dataset& dataset);

/// Why the blocks of `net` cannot run one by one on these data; empty if they can.
std::string_view why_no_chain(nn::Net& net, const data::Dataset& dataset);

/// Freezes what the experiment says, and returns the layout with all that its method needs.
layout::Layout layout_for(const experiment::Experiment& experiment, nn::Net& net,
                          const data::Dataset& dataset);

/// What a rank holds of `net`. Throws Error{usage} if the method cannot split this model or task.
methods::Holding holding_of(const experiment::Experiment& experiment, nn::Net& net,
                            const layout::Layout& layout, const data::Dataset& dataset, int rank,
                            int ranks);

/// Memory in which `replica.h` of nn/ lays a model, handed out by the communicator: sums then work
/// in place on it. With `gradients` it can be trained.
nn::Replica allocate_replica(comm::Communicator& group, const layout::Layout& layout,
                             base::Element element);

/// What `part` saves. Its large entries are lent, not copied.
template <class Part>
base::Archive lent_state(Part& part) {
  base::Archive archive = base::Archive::borrowing();
  part.save(archive);
  return archive;
}

/// The weights, gradients, running statistics and optimizer of one rank. The method may give it the
/// whole model, a shard, or stages of a pipeline; the training loop need not know which.
class ModelState {
 public:
  /// The memory comes from `group`, and that of the optimizer from `device`. Throws as
  /// `holding_of`.
  ModelState(const experiment::Experiment& experiment, const data::Dataset& training,
             comm::Communicator& group, Device& device);

  /// Draws the first weights.
  void initialise(const experiment::Experiment& experiment, const data::Dataset& training);
  void use_convolutions(const nn::Convolutions& layers);
  /// Records how the model is divided among the ranks, and how much of it is frozen.
  void record_division(Recorder& recorder) const;

  /// The ranks that read the batches for training, unless all that train do.
  std::optional<methods::Ranks> loaders() const;
  /// Collective. Both turn a sum over this rank's parameters into one over the whole model.
  double sum_over_shards(double own);
  void sum_over_shards(base::Vector own);
  /// Waits for the other stages of a pipeline.
  void await_stages();

  /// Collective. The scores of `copies`. `of_method` is the method's own forward pass, which takes
  /// the net's place if no rank has all weights.
  std::optional<std::vector<nn::Score>> evaluate(Evaluation& evaluation,
                                                 const Evaluation::Between& between,
                                                 const nn::Task::Forward& of_method);
  /// `copies` by name, without a copy; a split model lacks its sharded parameters there.
  base::Archive lend_evaluated();

  /// Collective. The keeper of the best weights, on the ranks that take part in writing them.
  std::optional<Best> open_best(const std::string& folder, comm::Communicator& control) const;
  /// If the weights cannot be written, the record says so and training goes on.
  void keep_best(Best& best, const Weights& weights, double loss, Checkpoints& checkpoints,
                 Recorder& recorder) const;

  /// Whether `save` has all of it, so that one rank can write a checkpoint without the others.
  bool can_be_saved_alone() const { return !held.split(); }
  /// Lends the parts "model" and "optimizer", as far as they are not divided among the ranks.
  void save(base::Archive& archive);
  /// Collective. Adds this rank's shard to `own`, and where the shards lie to `shared`.
  void save_shard(base::Archive& shared, base::Archive& own);
  /// What this rank needs of the weights in a split model's checkpoint.
  layout::Shard wanted_weights() const;
  /// Both take this rank's shard out of the state of the whole model. `flat_weights` has the
  /// trained parameters, perhaps followed by the frozen ones; `others` has the remaining values by
  /// name.
  void load(const base::Archive::Entry& flat_weights, const base::Archive& others);
  void load_optimizer(base::Archive archive);

  const nn::Precision precision;
  const base::Element element;
  nn::LossScale loss_scale;
  nn::Net net;
  const layout::Layout layout;  ///< of the whole model
  const layout::Layout frozen_layout;
  const methods::Held held;
  nn::Replica frozen;   ///< the frozen weights that the rank holds, and all their statistics
  nn::Replica replica;  ///< the weights and gradients of `held.shard`, and all buffers
  nn::Replica copies;   ///< the same to evaluate; the weights may be those of `replica`
  std::unique_ptr<optimize::Optimizer> optimizer;
  base::Archive convolutions;  ///< the choice of algorithms as it is stored; empty until it is made

 private:
  base::Archive lend_unsharded();
  Checkpoint shard_with(const base::Archive& of_optimizer) const;

  comm::Communicator& group_;
  nn::Net evaluated_;                      ///< bound to `copies`; `net` itself if that is split
  std::vector<layout::Shard> all_shards_;  ///< of a split model, on rank 0
};

}  // namespace parajoule::train
