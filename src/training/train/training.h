#pragma once

// The state of the training loop, whose functions are in train.cpp.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "parallel/comm/everyone.h"
#include "training/train/agreement.h"
#include "training/train/checkpoint.h"
#include "training/train/checkpoint_content.h"
#include "training/train/found.h"
#include "training/train/job.h"
#include "training/train/lost.h"
#include "training/train/pace.h"
#include "training/train/recorder.h"
#include "training/train/train.h"
#include "training/train/weights.h"

namespace parajoule::train {

/// One rank's run from its first step to its last.
class Training {
 public:
  Training(const experiment::Experiment& experiment, comm::Communicator& world, Reporter& reporter,
           const AskedToStop& asked_to_stop, const Hardware& hardware)
      : experiment_(experiment),
        reporter_(reporter),
        asked_to_stop_(asked_to_stop),
        control_(world.group(everyone(world))),
        recorder_(experiment, *control_, reporter, hardware),
        job_(experiment, world),
        checkpoints_(experiment.folder, *control_),
        trainers_(job_.part.trains ? control_->group(job_.trainers) : nullptr) {
    if (trainers_) agreement_.emplace(*trainers_, job_.method.drift(experiment.strategy.settings));
    if (experiment.keep_best && control_->rank() == 0) best_.emplace(experiment.folder);
    job_.batches.on_taken([this](const data::Loader::Batch& batch) { recorder_.damage(batch); });
    checkpoints_.before_commit([this] { job_.fault.reach(FaultPlace::checkpoint, at_.steps); });
    checkpoints_.on_unwritten([this](auto why) { recorder_.unwritten_checkpoint(why); });
  }

  /// With a `handover` it is one generation of an elastic run. Records why it throws.
  Outcome run(Handover* handover);

 private:
  Outcome train();
  void hand_over();
  void train_epoch();
  void serve_epoch();
  enum class Meeting { checkpoint, evaluation };
  Meeting meet(Meeting why);
  void take_step();
  void compute_step();
  std::int64_t samples_of_all(std::int64_t own);
  methods::Progress progress(std::int64_t own_samples, std::int64_t of_all) const;
  void record_step(std::int64_t samples);
  void agree();
  void absorb(const Standing& standing);
  void end_if_lost(std::string_view outcome);
  std::string remedy() const;
  [[noreturn]] void end_together(comm::Communicator& knowing, int rank, base::Fault fault,
                                 const std::string& why);
  void show();
  bool evaluate_epoch();
  std::optional<double> evaluate(std::string_view set, const data::Dataset& dataset);
  void keep(std::string_view set, const std::vector<nn::Score>& scores);
  void save(Checkpoints::Need need);
  void check_weights();
  bool checkpoint_is_due() const {
    const std::int64_t every = experiment_.checkpoint_every_steps;
    return due_ || (every > 0 && at_.steps % every == 0);
  }
  /// Of the last one, on the first rank that trains, for all: clocks differ.
  bool is_old() const {
    return trainers_->rank() == 0 && experiment_.checkpoint_every > base::Seconds(0) &&
           checkpoints_.age() > experiment_.checkpoint_every;
  }
  bool steps_are_done() const { return experiment_.steps && at_.steps >= *experiment_.steps; }
  bool done() const { return at_.epoch >= experiment_.epochs; }
  /// Whether any rank was told to stop; all ranks ask at the same place.
  bool anyone_stops() {
    const auto waiting = job_.phases.enter(Phase::exposed_communication);
    return control_->maximum(double(asked_to_stop_())) > 0;
  }

  const experiment::Experiment& experiment_;
  Reporter& reporter_;
  const AskedToStop& asked_to_stop_;
  /// Apart from the method's own sums, so that neither waits for the other.
  std::unique_ptr<comm::Communicator> control_;
  Recorder recorder_;
  Job job_;
  Checkpoints checkpoints_;
  std::optional<Best> best_;                      ///< on rank 0, if wanted
  std::unique_ptr<comm::Communicator> trainers_;  ///< those that train; none on a rank that serves
  std::optional<Agreement> agreement_;            ///< between them
  Handover* handover_ = nullptr;                  ///< from when this rank has something to keep
  bool within_step_ = false;                      ///< its batch is taken, but `at_` not moved on
  Position at_;
  data::Shards shares_;              ///< of the epoch under way, on a rank that trains
  std::int64_t steps_of_epoch_ = 0;  ///< which follow from them
  Pace pace_;
  std::vector<Metric> shown_;  ///< metrics of the evaluation under way
  bool stopping_ = false;      ///< agreed
  bool due_ = false;           ///< a checkpoint, as agreed
  Lost lost_;
  bool fenced_ = false;      ///< some rank is, as agreed
  base::Seconds waited_{0};  ///< exposed communication until the last step
  std::uint64_t sent_ = 0;   ///< bytes until the last step
};

}  // namespace parajoule::train
