#pragma once

// Cuts the steps of a node's ranks into windows, and notices pauses between them.

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "metering/saving/window.h"

namespace parajoule::saving {

/// A window lasts so many seconds at least, and a new limit gets a quarter of that to take effect.
inline constexpr double usual_window = 4;

class StepLog {
 public:
  explicit StepLog(double window = usual_window) : window_(window) {}

  /// Steps may be told late. Returns false for one that ended before the rank's last one.
  bool add(int rank, double end, double waited);

  /// The steps of a local method repeat after so many.
  void set_period(std::size_t steps) { period_ = steps; }

  /// Whether so many ranks have trained for as long as a window. Only then may the rest be called.
  bool has_begun(std::size_t ranks) const;

  /// Whether the next step of some rank is overdue, as in an evaluation.
  bool is_overdue(double now) const;

  /// The same, and it begins or ends a pause. The caller lifts the limits for it, and calls
  /// `switched` when they are back. No window includes a pause.
  bool pauses(double now);

  /// Lifting the limits for a pause has taken until now.
  void lifted(double now);

  /// The limits have changed.
  void switched(double now);

  /// The next window, if all its steps are there. It has waits for each rank, and no energy.
  std::optional<NodeWindow> cut();

  /// The last window is of no use, so its steps count as cut off.
  void discard(const NodeWindow& window);

  /// No later window begins before this moment.
  double begin() const { return begin_; }

  /// The steps of all ranks that are in memory.
  std::size_t size() const;

 private:
  struct Step {
    double end;
    double waited;  ///< in all steps so far
  };
  using Steps = std::vector<Step>;
  static std::size_t nearest(const Steps& steps, double moment);
  std::size_t remembered() const { return 3 * (length_ + period_); }
  bool is_overdue(const Steps& steps, double now) const;
  bool holds_pause(const Steps& steps, std::size_t step) const;
  void forget_old(Steps& steps);
  void choose_length();
  void skip_pause(double last_step, double end);

  double window_;
  std::size_t period_ = 1;
  std::size_t length_ = 0;  ///< the settled steps of the next window
  std::map<int, Steps> ranks_;
  double begin_ = 0, cut_off_ = 0, interrupted_ = 0;
  std::optional<double> switched_;
  bool paused_ = false;
};

}  // namespace parajoule::saving
