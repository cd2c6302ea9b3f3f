#pragma once

// When the actions of a schedule run, if each starts as soon as its rank and its input are ready.

#include <span>
#include <vector>

#include "parallel/schedule/schedule.h"

namespace parajoule::schedule {

/// A stage's times for one microbatch, in any unit.
struct Cost {
  double forward = 1;
  double input = 1;
  double weights = 1;
  double transfer = 0;  ///< to the next stage on another rank, and likewise back

  double backward() const { return input + weights; }
  double both() const { return forward + backward(); }
  double of(Pass pass) const;
};
using Costs = std::span<const Cost>;  ///< one for each stage

struct Timeline {
  struct Entry {
    Action action;
    double begin, end;
  };
  std::vector<std::vector<Entry>> ranks;

  /// Appends an action whose input is ready at `ready`, and returns its end.
  double add(int rank, Action action, double ready, double duration);
  double makespan() const;
  /// The share of all ranks' time in which they are idle.
  double bubble() const;
};

/// Transfers occupy nobody.
Timeline timeline_of(const Schedule& schedule, Costs costs);

/// Orders all transfers between ranks by the end of the action that sends them. For each action of
/// `rank`, it lists the rank's actions whose inputs are sent since the previous one ended.
/// If each rank receives these and then acts, no transfer waits for one that comes later.
std::vector<Row> arrivals_of(const Schedule& schedule, Costs costs, int rank);

}  // namespace parajoule::schedule
