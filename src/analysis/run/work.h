#pragma once

// The work of a training and its cost. Summaries, pages and comparisons have no other definition.

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "analysis/run/attribution.h"

namespace parajoule::run {

/// The finest unit comes first. Padding is no work, so it does not count among the tokens.
enum class WorkUnit : std::uint8_t { token, sample, step };

/// Returns "token", "sample" or "step".
std::string_view noun_of(WorkUnit unit);

/// A kind of pause, and the other ranks' waiting for it.
struct PauseKind {
  Activity activity, waiting;
};
inline constexpr std::array<PauseKind, 2> pause_kinds = {
    {{Activity::evaluation, Activity::wait_evaluation},
     {Activity::checkpoint, Activity::wait_checkpoint}}};

/// The standard errors of a run's recurring costs, relative to them, from the scatter within it.
struct Scatter {
  double energy = 0, time = 0;
  int parts = 0;  ///< into which the steps were divided
};

/// The costs that grow with a job's length: the steps without their warm-up, and the pauses and
/// stalls that come again. They have the wall time, and the energy of all nodes.
struct RecurringCosts {
  /// A regular pause counts in proportion to the steps, even if the run ended between two.
  Attribution activities = {};
  /// The steps from one pause to the next for each of `pause_kinds`; 0 if it did not recur.
  std::array<double, pause_kinds.size()> periods = {};
  std::optional<Scatter> scatter = {};  ///< none if the steps are too few
  /// The compilation that `activities` lack, because it does not come again.
  Cost other_compilation = {};
};

struct Work {
  double steps = 0;
  double samples = 0, tokens = 0;  ///< 0 if unknown
  /// The share of the batches' places that was left out of `tokens`; none if that is unknown.
  std::optional<double> padding = {};
  RecurringCosts recurring = {};
  /// The rest of a mean attempt, such as its start, its compilation and a final evaluation.
  Cost once = {};

  double count(WorkUnit unit) const;
  /// The finest unit whose count is known.
  WorkUnit unit() const;
  /// The recurring cost of one unit, whose count must be known.
  Cost cost_per(WorkUnit unit) const;
};

/// Returns the finest unit that all of `runs` know.
WorkUnit common_unit(std::span<const Work> runs);
/// Returns the mean of `Work::cost_per`.
Cost mean_cost_per(std::span<const Work> runs, WorkUnit unit);
double mean_count(std::span<const Work> runs, WorkUnit unit);

}  // namespace parajoule::run
