#pragma once

// The training in a run, whether by `parajoule train` or by a program under `measure --torch`.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/attribution.h"
#include "analysis/run/program.h"
#include "analysis/run/standstill.h"
#include "metering/energy/account.h"

namespace parajoule::run {

/// What the trainer records about the data loader of a rank on a GPU.
struct Loader {
  double cores = 0, threads = 0;
  base::Seconds cpu_per_batch{0};
};

struct Rank {
  int rank = 0;                         ///< in the program
  int process = 0;                      ///< its number in the record's tables
  std::optional<int> node = {};         ///< A record of several nodes may lack it.
  std::string host = {}, network = {};  ///< empty if unknown
  std::optional<int> stage = {};        ///< its first stage in a pipeline
  std::vector<std::string> gpu_uuids = {};

  std::int64_t steps = 0;
  std::int64_t samples = 0, tokens = 0;  ///< 0 if unknown, or if another rank counts them
  double computed_samples = 0;           ///< These include those of a trainer's earlier stages.
  std::optional<double> sent_bytes = {};
  std::optional<double> speed = {};  ///< samples per second, as `speeds = "auto"` measured them
  std::optional<Loader> loader = {};
  /// Its seconds per sample for loading and computing, in up to ten blocks of the steps after the
  /// first. They are per step under `Training::paces_are_per_step`.
  std::vector<double> paces = {};
  std::int64_t evaluations = 0, checkpoints = 0;  ///< Those between the same two steps count once.

  /// The time until it first loaded or computed. Beyond `Activity::start`, that includes waiting
  /// for the first weights.
  std::optional<base::Seconds> start_up = {};
  bool metered = false;  ///< It has a part of the run's energy.
  Attribution whole = {};
  Attribution settled = {};  ///< after the run's settling steps, or else the rank's first step
  std::int64_t settled_steps = 0;
  std::map<std::string, Cost> custom_phases = {};  ///< the parts of `Activity::custom`
  std::vector<Attribution> timeline = {};          ///< one for each of `Training::windows`
};

/// A rank whose steps take longer than the others', apart from waiting and pauses.
struct SlowRank {
  int rank;
  base::Seconds step, others_step;
  Activity activity;        ///< It makes up most of the difference.
  double batch_factor = 1;  ///< its samples per step over those of the others; 1 if unknown
};

/// A stage of the trainer's pipeline. Times are means over its replicas, and energies are sums.
struct Stage {
  std::string blocks, ranks;  ///< "3-5"
  base::Seconds forward{0}, backward{0}, bubble{0};
  std::optional<double> peak_bytes = {};  ///< of its largest rank
  bool metered = true;                    ///< The energy of all its ranks is known.
  bool shares_a_rank = false;             ///< with another stage
  base::Joules energy = {};               ///< of the whole run, with the bubble, by `Run::label`
  base::Joules bubble_energy = {};
};

/// By how much a mean step of a pipeline would be shorter without each cause alone.
struct PipelineLosses {
  base::Seconds bubble{0};  ///< Even the busiest stage waits so long, also for messages.
  base::Seconds unequal_stages{0}, uneven_batches{0}, slow_ranks{0};
  base::Seconds slow_ranks_if_balanced{0};  ///< A longer stage may hide a slow rank.
  std::vector<int> long_stages = {};
  base::Seconds longest{0}, other_stages{0};  ///< computing in a step
};

/// Consecutive steps of the rank with the most, without its pauses.
struct StepGroup {
  std::int64_t last_step;  ///< from 1
  base::Seconds end, mean, longest;
};

/// The steps after the warm-up, which speak for a longer run. The warm-up is the `settling_steps`,
/// or without any the first minute, but at most a third of the steps' time.
struct SteadyState {
  energy::Span span = {};
  int ranks = 0;
  int steps = 0;                ///< of the rank with the most
  bool has_local_batch = true;  ///< Otherwise each step of a rank counts as one sample below.
  std::int64_t median_batch = 0;
  double samples = 0, sent_bytes = 0;
  std::int64_t samples_of_run = 0;  ///< with those of the warm-up
  /// Costs have the wall time, and the energy of all nodes. A program's pauses count as training
  /// unless they come at regular intervals.
  Cost training = {};
  Cost pauses_per_step = {};     ///< a program's regular evaluations and checkpoints
  Cost evaluations_of_run = {};  ///< with those of the warm-up and after the last step
  std::vector<base::Seconds> time_per_sample_by_quarter = {};  ///< of the first rank
};

/// The model FLOPs utilisation (MFU) of a language model, as in arXiv:2204.02311.
struct Utilisation {
  double flops_per_token = 0;  ///< 0 if unknown
  bool lacks_attention = false;
  double peak = 0;  ///< FLOP/s of one device; 0 if unknown
  std::optional<double> share = {};
};

/// What remedies depend on.
struct Setup {
  /// "trainer" for `parajoule train`. For a program, it is how its ranks exchange activations
  /// ("tensor_parallel", "context_parallel", "activations"), else its library, else "pytorch".
  std::string framework = {};
  bool waits_in_kernels = false;  ///< On GPUs, a program's waiting is spent in NCCL's kernels.
  // The rest is known only of the trainer.
  /// The share of the evaluated samples that are from the training set.
  double evaluated_training_share = 0;
  bool evaluates_within_epochs = false;
  bool could_overlap = false;  ///< The method can overlap communication, but did not.
  bool has_speeds = false;     ///< Slow ranks get fewer samples.
  std::string unused_speeds_key = {};
  bool fixed_loader_threads = false;
};

struct Training {
  std::vector<Rank> ranks;  ///< those that trained; at least one
  int all_ranks = 0;        ///< if `ranks` are only those of `Run::sample`
  /// The ranks' sum, with `other_nodes`. Its energies add up to the run's totals.
  Attribution whole = {};
  std::vector<energy::Span> windows = {};  ///< equal parts of the run; at most 400
  std::vector<StepGroup> step_times = {};  ///< at most 400 of each attempt

  std::int64_t steps = 0;                 ///< of the rank with the most
  std::int64_t samples = 0, tokens = 0;   ///< of all ranks; 0 if unknown
  bool has_phases = true;                 ///< Without any, all its time is `between_steps`.
  std::optional<double> mean_ranks = {};  ///< over the time of several attempts
  bool paces_are_per_step = false;
  bool is_pipeline = false;               ///< Its stages wait for each other.
  std::optional<std::string> doubt = {};  ///< why these are not the ranks of one whole training

  /// The slowest comes first. In a pipeline, only the replicas of a stage are compared.
  std::vector<SlowRank> slow_ranks = {};
  std::optional<PipelineLosses> pipeline = {};  ///< It needs all ranks, and steps in common.
  std::vector<Rank> servers = {};
  std::vector<Rank> ranks_without_steps = {};  ///< They got no samples.
  std::vector<Stage> stages = {};
  SteadyState steady = {};
  Utilisation utilisation = {};
  Setup setup = {};

  // These are known only of a program.
  /// What the ranks' first steps cost beyond their longest later ones, apart from compilation.
  Cost warm_up = {};
  std::vector<SampledStack> stacks = {};  ///< The longest comes first.
  std::optional<Conditions> conditions = {};
  std::optional<Standstill> standstill = {};  ///< of the last attempt that has a `hang`

  std::size_t rank_count() const { return all_ranks > 0 ? std::size_t(all_ranks) : ranks.size(); }
  /// A mean step without pauses, compilation and warm-up: its wall time, and all ranks' energy.
  Cost step() const;
  /// The part of a step for one sample, or one token with padding. `Work` adds the pauses.
  std::optional<Cost> sample() const;
  std::optional<Cost> token() const;
  /// It is estimated from a sample of the batches.
  std::optional<std::int64_t> tokens_without_padding() const;
  /// The first of `slow_ranks`.
  std::optional<SlowRank> slowest() const;
  /// The time of a mean rank from its first phase to its last.
  base::Seconds loop() const;
};

}  // namespace parajoule::run
