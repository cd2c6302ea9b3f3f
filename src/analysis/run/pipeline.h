#pragma once

// Why the ranks of a pipeline wait. A step lasts as long as its busiest stage computes, plus the
// time in which the pipeline fills and drains. That grows with the work of the other stages, by a
// factor that is fitted to the steps, so the schedule need not be known. The number of a
// program's passes makes that more exact: M equal microbatches give the factor 1/M.

#include <functional>
#include <optional>
#include <span>

#include "analysis/run/fold.h"
#include "analysis/run/training.h"
#include "metering/store/process_sums.h"

namespace parajoule::run {

/// Takes one step of every rank, and passes on each rank's waits: for the others' pauses, loaders
/// and work between steps, and then `Activity::wait_pipeline`. Returns the time by which those
/// three have delayed the step.
base::Seconds divide_pipeline_waits(std::span<const StepTimes> step,
                                    const std::function<void(std::size_t rank, Wait wait)>& take);

/// `sums` has an entry for each rank of the training, whose slow ranks and conditions must be
/// known. There are no losses without two stages and a step that all ranks have taken.
std::optional<PipelineLosses> pipeline_losses(std::span<const store::ProcessSums* const> sums,
                                              const Training& training);

}  // namespace parajoule::run
