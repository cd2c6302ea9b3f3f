#pragma once

// Everything one rank holds while it trains, made from an experiment.

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/archive.h"
#include "parallel/comm/communicator.h"
#include "parallel/layout/layout.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"
#include "parallel/methods/rounds.h"
#include "parallel/optimize/learning_rate.h"
#include "parallel/optimize/optimizer.h"
#include "runs/experiment/experiment.h"
#include "training/data/catalog.h"
#include "training/data/dataset.h"
#include "training/data/loader.h"
#include "training/data/order.h"
#include "training/nn/net.h"
#include "training/nn/precision.h"
#include "training/nn/replica.h"
#include "training/nn/task.h"
#include "training/train/batches.h"
#include "training/train/evaluation.h"
#include "training/train/fault.h"
#include "training/train/phases.h"
#include "training/train/timed.h"
#include "training/train/worker.h"

namespace parajoule::train {

/// The part of the data set that the experiment wants.
std::unique_ptr<data::Dataset> open_data(const experiment::Experiment& experiment,
                                         data::Split split);

/// The experiment's model for such samples, with all weights zero.
nn::Net make_net(const experiment::Experiment& experiment, const data::Dataset& dataset);

/// Why the blocks of `net` cannot run one by one on these data; empty if they can.
std::string_view why_no_chain(nn::Net& net, const data::Dataset& dataset);

/// The layout of `net`, with all that the experiment's method needs.
layout::Layout layout_for(const experiment::Experiment& experiment, nn::Net& net,
                          const data::Dataset& dataset);

/// What a rank holds of `net`. Throws Error{usage} if the method cannot split this model or task.
methods::Holding holding_of(const experiment::Experiment& experiment, nn::Net& net,
                            const layout::Layout& layout, const data::Dataset& dataset, int rank,
                            int ranks);

class Job {
 public:
  /// Opens the data, makes the model with its first weights, and gives it memory of `group`, or of
  /// `gpu`.
  Job(const experiment::Experiment& experiment, comm::Communicator& group,
      std::optional<int> gpu = {});

  bool all_train() const { return int(trainers.size()) == group.size(); }
  /// Whether all that train take the same number of steps, whatever is measured.
  bool one_pace() const;
  /// Sets `speeds`, and `rounds` in proportion to them.
  void share_by(std::vector<double> measured);
  /// The samples this rank takes in `epoch`, before which the quickest took `before` steps; of a
  /// rank that serves, those of the first that trains.
  data::Shards shards(std::int64_t epoch, std::int64_t before) const;
  /// Reads them, from `first_step` of the epoch on.
  void begin_epoch(const data::Shards& shards, std::int64_t epoch, std::int64_t first_step);
  data::Loader::Options loader_options() const;
  /// The same with the augmentation of `epoch`.
  data::Loader::Options training_options(std::int64_t epoch) const;

  /// Collective, after `fill_evaluated`. The scores of the training or the validation set.
  std::optional<std::vector<nn::Score>> evaluate(const data::Dataset& dataset, std::int64_t epoch,
                                                 const Evaluation::Between& between);

  /// Collective. Fills `copies` with the weights that the method chooses, and the running
  /// statistics that the experiment's policy chooses.
  void fill_evaluated();
  /// Those values by name, without a copy; of a split model only the running statistics.
  base::Archive lend_evaluated();
  /// Collective. The end of training: leaves the running statistics that are evaluated.
  void finish();

  /// Everything that changes in training but the position in it, under the names of its parts.
  static constexpr std::string_view parts[] = {"model",    "optimizer",  "strategy",
                                               "schedule", "loss_scale", "samples"};
  /// Only the part "strategy" needs the other ranks. Large entries are lent, not copied. Of a split
  /// model, "model" has only the running statistics, and "optimizer" the state of this rank's
  /// shard.
  void save(base::Archive& archive, std::string_view without = {});
  /// Both take this rank's shard out of the state of the whole model.
  void load(std::string_view part, const base::Archive& archive);
  void load_model(const base::Archive::Entry& flat_weights, const base::Archive& buffers);

  const experiment::Experiment& experiment;
  std::unique_ptr<Device> device;
  Phases phases;
  InjectedFault fault;
  Timed group;  ///< what the method speaks through
  const methods::Entry& method;
  methods::Traits traits;
  methods::Role part;
  methods::Rounds rounds;      ///< who takes which steps
  std::vector<double> speeds;  ///< each rank's samples per second, with `speeds = "auto"`
  std::vector<int> trainers;   ///< the ranks that train, in the order of their numbers
  std::unique_ptr<comm::Communicator> together;  ///< the ranks that train; none on one that serves
  std::unique_ptr<data::Dataset> training, validation;
  Batches batches;
  nn::Precision precision;
  nn::LossScale loss_scale;
  base::Element element;
  std::unique_ptr<nn::Task> task;
  nn::Net net, evaluated;  ///< The second is bound to `copies`, or is the first if that is split.
  data::Axes axes;
  layout::Layout layout;  ///< of the whole model
  methods::Held held;
  std::vector<layout::Shard> all_shards;  ///< of a split model, on rank 0
  nn::Replica replica;  ///< the weights and gradients of `held.shard`, and all buffers
  nn::Replica copies;   ///< the same to evaluate; the weights may be those of `replica`
  std::unique_ptr<optimize::Optimizer> optimizer;
  optimize::LearningRate rate;
  ModelWorker worker;
  methods::Driver driver;
  base::Archive convolutions;  ///< the choice of algorithms as it is stored; empty until it is made

 private:
  void load_optimizer(base::Archive archive);
  void load_speeds(const base::Archive& archive);
  void check_and_initialise();
};

}  // namespace parajoule::train
