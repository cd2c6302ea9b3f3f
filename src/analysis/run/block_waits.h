#pragma once

// Why ranks waited, in a long run that has only sums over blocks of steps, and a sample of steps.

#include <span>
#include <vector>

#include "analysis/run/fold.h"
#include "metering/store/process_sums.h"

namespace parajoule::run {

/// The waiting for pauses is found from a block's sums. The usual rest is divided as in the sampled
/// steps around the block. What exceeds it, such as a stall that the sample missed, is divided as
/// if it had been one step.
class BlockWaitFold {
 public:
  BlockWaitFold(std::span<const store::ProcessSums* const> ranks, WaitFold::Pace pace);

  /// Takes the next block of every rank, which has so many `steps`.
  void add(std::span<const StepTimes> block, std::int64_t steps,
           const std::function<void(std::size_t rank, Wait wait)>& take);

 private:
  static constexpr std::array causes = {Activity::wait_data, Activity::wait_between_steps,
                                        Activity::wait_slow_rank, Activity::wait_network};
  using TimeByCause = std::array<base::Seconds, causes.size()>;

  WaitFold::Pace pace_;
  std::int64_t done_ = 0;
  std::vector<std::int64_t> places_;                     ///< of the usual steps in the sample
  std::vector<std::vector<TimeByCause>> waited_before_;  ///< each of them, by rank
};

}  // namespace parajoule::run
