#pragma once

// Fencing: a rank whose weights are not finite still takes part in every exchange, but nobody takes
// its weights.

#include "parallel/comm/communicator.h"

namespace parajoule::methods {

/// Partial all-reduce: leaves on the ranks of `group` the mean of their finite weights. A fenced
/// rank stays fenced. `tally` is one float64 in the communicator's memory.
void average_finite(comm::Communicator& group, base::Vector tally, base::Vector weights);

/// The mean of the replicas that are finite: what a method with fences evaluates.
class FiniteMean {
 public:
  explicit FiniteMean(comm::Communicator& group) : group_(group) {}

  /// Leaves the mean on all ranks. This rank's replica counts `weight` times, which is above 0.
  void average(base::Vector weights, base::Vector buffers, double weight = 1);
  /// A tally for `average_finite`.
  base::Vector tally();

 private:
  comm::Communicator& group_;
  base::Vector tally_;
};

}  // namespace parajoule::methods
