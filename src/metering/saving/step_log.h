#pragma once

// Cuts the steps of a node's ranks into windows of comparable work, and notices pauses between
// them.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "metering/saving/loader_queue.h"
#include "metering/saving/rank_steps.h"
#include "metering/saving/step_history.h"
#include "metering/saving/window.h"

namespace parajoule::saving {

/// A window lasts so many seconds at least, and a new limit gets a quarter of that to take effect.
inline constexpr double usual_window = 4;

class StepLog {
 public:
  explicit StepLog(double window = usual_window) : window_(window) {}

  /// Steps may be told late. Returns false for one that ended before the rank's last one.
  bool add(int rank, RankStep step) { return ranks_.add(rank, step); }
  void add_phase(int rank, Phase phase, double begin, double end) {
    ranks_.add_phase(rank, phase, begin, end);
  }

  /// The steps of a local method repeat after so many.
  void set_period(std::size_t steps) { period_ = steps; }

  /// Whether so many ranks have trained for as long as a window. Only then may the rest be called.
  bool has_begun(std::size_t ranks) const {
    return ranks_.have_trained(ranks, period_ + 1, window_);
  }

  /// Takes in the new steps, and returns whether the job pauses, as in an evaluation. The caller
  /// calls it often, keeps the original limits while it is true, and calls `followed` after each
  /// change. No window includes a pause.
  bool pauses(double now);
  void followed(double now);

  /// Precedes each window, when all nodes have its limits.
  void plan(const WindowPlan& plan, double now);

  /// That window, if all its steps are there. It has waits for each rank, and no energy.
  std::optional<NodeWindow> cut();

  /// No later window begins before this moment.
  double begin() const { return piece_ ? piece_->begin : begin_; }

  /// The steps that are in memory.
  std::size_t size() const { return ranks_.size() + steps_.size(); }

 private:
  /// Seconds under the present limits that are in no window, as in `NodeWindow`.
  struct Unmeasured {
    double cut_off = 0, interrupted = 0;
  };
  /// The depth of the last lowered window, now and when the model's steps were taken.
  struct Depths {
    double now = 0, fitted = 0;
  };

  void take(NodeStep step, double now);
  void adopt(WorkModel model);
  std::size_t long_cycle(const WorkModel& model) const;
  double pause_from(double longest_step) const;
  bool last_step_holds_pause() const;
  void leave_out_last_step();
  void interrupt(std::size_t last_step, double until, double ordinary_seconds);
  void add_unmeasured(Unmeasured seconds);
  void switch_limits(double now);
  std::size_t first_settled() const;
  double planned_seconds() const;
  NodeWindow window_until(std::size_t last_step);

  double window_;
  std::size_t period_ = 1;
  RankSteps ranks_;
  StepHistory steps_;
  LoaderQueue loader_;
  double seconds_per_work_ = 0;   ///< lately
  double began_ = 0, heard_ = 0;  ///< the first step's end, and the last one's arrival
  bool is_planned_ = false, is_lowered_ = false, has_switched_ = false;
  Depths depths_;
  int switches_ = 0;
  std::int64_t refitted_at_ = 0;  ///< the number of the last pause that led to a fit
  bool paused_ = false;
  bool drains_ = false;             ///< The pause lasts while the loader holds batches.
  double resumes_at_ = 0;           ///< It also lasts until then.
  double begin_ = 0, settled_ = 0;  ///< of the next window, at the earliest
  Unmeasured unmeasured_;
  std::optional<NodeWindow> piece_;  ///< a window that a pause has ended early
};

}  // namespace parajoule::saving
