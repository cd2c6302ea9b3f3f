#pragma once

// Follows the queue of a loader that the job keeps waiting for.
//
// The queue fills while the GPUs pause or are slower than the loader. The steps that use it up are
// faster than the job can be for long, so they are no measure of its speed. Workers also deliver
// their batches in bursts. Only at a wait is it known that the queue is empty.

#include <cstdint>
#include <deque>
#include <optional>

#include "metering/saving/rank_steps.h"

namespace parajoule::saving {

class LoaderQueue {
 public:
  /// Takes every step. Returns whether the queue has run empty in this one, after `may_be_full`.
  bool empties_in(const NodeStep& step);

  /// The queue may have filled until now, and the GPUs now have their original limits.
  void may_be_full(double now);
  bool holds_batches() const { return drain_.has_value(); }

  /// Whether the next wait is still due after the last step.
  bool is_within_burst() const { return fed_steps_ > 0 && fed_steps_ < 2 * burst_.steps; }

  /// The usual stretch from the end of one wait to that of the next; all 0 if it is not starved.
  struct Burst {
    std::int64_t steps = 0;
    double seconds = 0, wait = 0;
  };
  const Burst& burst() const { return burst_; }
  /// The longest that the usual wait has been.
  double longest_wait() const { return longest_wait_; }

 private:
  struct Drain {
    double begin, latest_end;
  };
  void add_burst(const Burst& burst);

  struct {
    double seconds = 0, wait = 0;
  } recent_;  ///< sums that fade
  std::deque<Burst> bursts_;
  Burst burst_;
  double longest_wait_ = 0;
  std::optional<double> last_wait_;  ///< the end of its step
  std::int64_t fed_steps_ = 0;       ///< since then
  std::optional<Drain> drain_;
};

}  // namespace parajoule::saving
