#pragma once

// An experiment with nothing unset: what `read.h` makes of the file and the command line.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "base/settings.h"
#include "runs/experiment/data_sets.h"

namespace parajoule::experiment {

/// A name out of a catalog with its options.
struct Choice {
  std::string name;
  base::Settings settings;
};

/// A row of the record's `setting` table.
struct Setting {
  std::string key;     ///< "epochs", "sgd.momentum"
  std::string value;   ///< as written in an experiment file
  std::string origin;  ///< default, recipe, file, command line, or what it follows from
};

// An enumeration has the order of its key's words.

/// Whose running statistics are evaluated.
enum class Buffers : std::uint8_t { mean, first };

/// What becomes of a parameter that gets no gradient in a pass.
enum class OnNoGradient : std::uint8_t { abort, zero };

/// Whether each rank has a fixed share of an epoch, or takes the next batch when it is ready.
enum class LoadBalancing : std::uint8_t { fixed, dynamic };

/// keys.cpp has the meaning, default and range of each member.
struct Experiment {
  /// Every key has its default, on one rank with one core. The choices are still empty.
  Experiment();

  Choice model, data, allreduce, optimizer, schedule;
  Choice method;  ///< Its settings hold those of the overlap and the compression.

  std::string name, start_from;
  std::vector<std::string> freeze;
  std::uint64_t seed{};
  bool keep_best{};
  double data_fraction{};
  std::int64_t epochs{};
  std::optional<std::int64_t> steps;

  int ranks{}, group_size{};
  bool elastic{};
  LoadBalancing load_balancing{};
  std::string transport;
  std::optional<int> ranks_per_node;
  std::int64_t local_batch_size{}, global_batch_size{}, reference_batch_size{};

  double learning_rate{};  ///< `scale_momentum` has been applied to it and to the optimizer.
  bool scale_momentum{};
  std::optional<double> clip_norm;

  std::int64_t evaluation_batch_size{};
  bool evaluate_training_set{}, augment_validation{};
  std::optional<std::int64_t> evaluate_every_steps;
  std::optional<double> target_error, target_loss;

  std::string precision;
  Buffers buffers{};
  std::int64_t settling_steps{};

  OnBadSample on_bad_sample{};
  OnNoGradient on_no_gradient{};
  std::int64_t checkpoint_every_steps{};
  std::chrono::duration<double, std::ratio<60>> checkpoint_every{};
  std::string checkpoints;
  base::Seconds stall{}, timeout{};
  std::optional<base::Seconds> outage;
  bool check_collectives{};

  std::string device, convolutions;
  bool cudnn{}, tf32{};
  int threads{}, loader_threads{};

  std::string meter_profile, records;
  double sampling_hertz{};

  /// The option `simulation.machine`. If it is empty, real ranks train.
  std::string simulated_machine;

  std::string command;            ///< the command line, for the record
  std::string folder;             ///< of this run: its checkpoints and the notes of its ranks
  base::Settings top;             ///< the keys without a table, as given or by default
  std::vector<Setting> settings;  ///< everything that holds, and where it came from
};

}  // namespace parajoule::experiment
