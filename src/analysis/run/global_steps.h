#pragma once

// The steps of a record, summed over its ranks: for the loader, and for exports of every step.

#include <cstdint>
#include <vector>

#include "analysis/run/run.h"
#include "metering/store/reader.h"

namespace parajoule::run {

struct GlobalStep {
  std::int64_t number = 0;  ///< from 1, as frameworks count
  base::Seconds end{0};
  bool begins_attempt = false;  ///< The time before it is a start-up.
  int ranks = 0;
  double samples = 0;  ///< 0 if they are not known
  double loss_sum = 0, loss_samples = 0;
};

/// Visits the steps in their order, in bounded memory. Their numbers go on from attempt to attempt.
/// `run` is the result of `load_run`.
void each_global_step(const store::Reader& record, const Run& run,
                      const std::function<void(const GlobalStep&)>& visit);

/// The result is not finite if the record has no tokens or no samples.
double tokens_per_sample(const Run& run);

}  // namespace parajoule::run
