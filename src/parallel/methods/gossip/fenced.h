#pragma once

// What the methods share in which a rank whose weights are not finite is fenced: it still takes
// part in every exchange, but nobody takes its weights.

#include "parallel/comm/communicator.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods {

/// Collective. The part that this rank's values have in a mean over those ranks of `group` whose
/// values are finite, each counting `weight` times; 0 unless `finite`. None if no rank's are.
/// `tally` is one float64 in the communicator's memory.
std::optional<double> part_in_mean(comm::Communicator& group, base::Vector tally, bool finite,
                                   double weight = 1);

/// Partial all-reduce: leaves on the ranks of `group` the mean of their finite weights. A fenced
/// rank stays fenced.
void average_finite(comm::Communicator& group, base::Vector tally, base::Vector weights);

/// What is evaluated is the mean of the replicas that are finite.
class Fenced : public Replicated {
 public:
  using Replicated::Replicated;

 protected:
  void average(base::Vector weights, base::Vector buffers) final;
  /// How much this rank's replica counts in that mean; above 0.
  virtual double weight() const { return 1; }
  /// For `part_in_mean`.
  base::Vector tally();

 private:
  base::Vector tally_;
};

}  // namespace parajoule::methods
