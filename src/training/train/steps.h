#pragma once

// The steps of a rank that trains, from one meeting of all ranks to the next.

#include <cstdint>

#include "training/train/agreement.h"
#include "training/train/elasticity.h"
#include "training/train/meeting.h"
#include "training/train/pace.h"

namespace parajoule::train {

/// Steps are counted as the ranks with the largest share take them; the others pass over some.
class Steps {
 public:
  Steps(Training& run, Elasticity& elasticity);

  /// Collective over the ranks that train. Takes steps until they must meet, and returns why.
  Meeting take();

 private:
  void begin_epoch();
  void end_epoch();
  void take_stretch(std::int64_t steps);
  bool wants_meeting();
  bool is_coupled() const;
  void take_step();
  void compute();
  methods::Progress progress(std::int64_t samples);
  void count();
  void record();
  void absorb(const Standing& standing);
  void show();
  /// This rank's own position, in the epoch and in the run.
  std::int64_t own_step() const { return at_.step + std::ssize(at_.ahead); }
  std::int64_t own_steps() const { return at_.steps + std::ssize(at_.ahead); }

  Training& run_;
  Job& job_ = run_.job;
  Position& at_ = run_.at;
  Elasticity& elasticity_;
  Agreement agreement_;
  data::Shards shares_;
  std::int64_t steps_of_epoch_ = 0;
  bool reading_ = false;                    ///< The loader reads this epoch's batches.
  bool stop_ = false, checkpoint_ = false;  ///< this rank's wishes; after a meeting, those of all
  bool interim_ = false;                    ///< An evaluation within the epoch is due.
  base::Seconds stepped_ = monotonic_now();
  Standing counted_;  ///< losses that the device has delivered, and no sum has taken yet
  Pace pace_;
  base::Seconds waited_{0};  ///< exposed communication until the last step
  int steps_since_stop_ = 0;
  std::uint64_t sent_ = job_.group.traffic().bytes;  ///< bytes until the last step
};

}  // namespace parajoule::train
