#pragma once

// What a model is worth: its metrics over a whole set of samples.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/store/rows.h"
#include "parallel/comm/communicator.h"
#include "parallel/methods/holding.h"
#include "runs/experiment/experiment.h"
#include "training/data/dataset.h"
#include "training/data/loader.h"
#include "training/nn/net.h"
#include "training/nn/precision.h"
#include "training/nn/task.h"
#include "training/train/batch_tensors.h"
#include "training/train/reporter.h"

namespace parajoule::train {

/// Evaluates in fixed chunks of samples, dealt whole to the ranks; scores are added up in the order
/// of the samples within a chunk and chunk after chunk, so that the result is the same to the last
/// digit for any number of ranks.
class Evaluation {
 public:
  struct Options {
    std::int64_t chunk_size;
    nn::Precision precision;
    data::Loader::Options loader;
    std::function<BatchTensors(const BatchTensors&)> upload =
        std::identity();                         ///< to the net's device
    std::optional<methods::Ranks> readers = {};  ///< unless `run` names others
  };

  Evaluation(comm::Communicator& group, const data::Dataset& dataset, const nn::Task& task,
             const Options& options)
      : group_(group), dataset_(dataset), task_(task), options_(options) {}

  /// What happens on this rank between its chunks.
  struct Between {
    std::function<bool()> interrupted;                      ///< if so on any, nobody gets a result
    std::function<void(const data::Loader::Batch&)> taken;  ///< told of each batch that is read
  };

  /// For each metric of the task the sum over all samples, equal on all ranks. `split` replaces the
  /// net's forward pass if no rank has all weights. All ranks call it together; one without samples
  /// passes an undefined tensor. The chunks go to the `readers`, or else to all ranks. With
  /// readers, all meet after each chunk, so that the others do not take a long evaluation for a
  /// stall.
  std::optional<std::vector<nn::Score>> run(nn::Net& net, const Between& between,
                                            const nn::Task::Forward& split = {},
                                            const std::optional<methods::Ranks>& readers = {});

 private:
  void add_chunk(const nn::Input& input, const nn::Task::Forward& forward,
                 const data::Loader::Batch& batch, base::Vector sums) const;

  comm::Communicator& group_;
  const data::Dataset& dataset_;
  const nn::Task& task_;
  Options options_;
};

/// How the experiment evaluates `net` after `epoch`.
Evaluation::Options evaluation_options(const experiment::Experiment& experiment, std::int64_t epoch,
                                       const nn::Net& net, nn::Precision precision);

/// When an evaluation was, and of which set.
struct Evaluated {
  std::int64_t epoch = 0;
  base::Seconds at{0};  ///< on the record's clock
  std::string set;      ///< training, validation
};

/// One of each metric, `totals` in the order of `metrics`.
std::vector<store::Epoch> rows_of(const Evaluated& evaluated,
                                  const std::vector<nn::Metric>& metrics,
                                  const std::vector<nn::Score>& totals);
std::vector<Metric> shown(const std::string& set, const std::vector<nn::Metric>& metrics,
                          const std::vector<nn::Score>& totals);

}  // namespace parajoule::train
