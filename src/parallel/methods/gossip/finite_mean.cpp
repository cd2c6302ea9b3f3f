#include "parallel/methods/gossip/finite_mean.h"

#include <limits>
#include <optional>

namespace parajoule::methods {
namespace {

/// The part that this rank's values have in a mean over those ranks of `group` whose values are
/// finite, each counting `weight` times; 0 unless `finite`. None if no rank's are. Collective.
std::optional<double> part_in_mean(comm::Communicator& group, base::Vector tally, bool finite,
                                   double weight) {
  tally.fill(finite ? weight : 0);
  group.all_reduce(tally);
  if (tally.place() == base::Place::nowhere) return 1.0 / group.size();
  const double total = tally.sum();
  if (total == 0) return std::nullopt;
  return finite ? weight / total : 0;
}

}  // namespace

void average_finite(comm::Communicator& group, base::Vector tally, base::Vector weights) {
  const bool finite = weights.finite();
  const auto part = part_in_mean(group, tally, finite, 1);
  if (!part) return;
  if (!finite) weights.fill(0);
  group.all_reduce(weights, *part);
  if (!finite) weights.fill(std::numeric_limits<double>::quiet_NaN());
}

base::Vector FiniteMean::tally() {
  if (tally_.empty()) tally_ = group_.allocate(base::Element::float64, 1);
  return tally_;
}

void FiniteMean::average(base::Vector weights, base::Vector buffers, double weight) {
  if (group_.size() == 1) return;
  const bool finite = weights.finite() && (buffers.empty() || buffers.finite());
  const auto part = part_in_mean(group_, tally(), finite, weight);
  if (!part) return;
  for (const base::Vector values : {weights, buffers}) {
    if (!finite && !values.empty()) values.fill(0);
    group_.all_reduce(values, *part);
  }
}

}  // namespace parajoule::methods
