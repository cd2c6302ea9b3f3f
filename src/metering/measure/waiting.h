#pragma once

// Why the ranks of a training waited for each other, and whether one of them is slow.

#include <optional>
#include <span>
#include <vector>

#include "metering/measure/training.h"

namespace parajoule::measure {

/// A rank's time from the end of one step to the end of the next.
struct StepTimes {
  base::Seconds whole{0};
  base::Seconds waited{0};  ///< for other ranks
  base::Seconds evaluation{0};
  base::Seconds checkpoint{0};
};

/// The steps of one rank, and as a last entry the time after them. `steps` is not empty; both are
/// in the order of time.
std::vector<StepTimes> step_times(std::span<const store::Phase* const> phases,
                                  std::span<const store::Step* const> steps);

/// Sets `waits` of each rank; `times` has the same order. No clocks of different nodes are
/// compared: in each step, the rank that waits least has waited only for the network, and the
/// others have also waited for that rank. That needs all ranks, and ranks that keep in step.
void explain_waiting(std::span<TrainingRank> ranks, std::span<const std::vector<StepTimes>> times);

/// The rank with the longest steps, apart from waiting and pauses, if a sign test confirms it. The
/// steps after the first are cut into 10 to 20 blocks, because neighbouring steps share their
/// disturbances. In a block, the rank is slow if it exceeds the mean of the others by 5 % of a
/// step. Chance must give any rank so many such blocks in fewer than 1 % of the runs.
std::optional<SlowRank> slow_rank(std::span<const TrainingRank> ranks,
                                  std::span<const std::vector<StepTimes>> times);

}  // namespace parajoule::measure
