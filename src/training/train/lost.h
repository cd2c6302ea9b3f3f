#pragma once

// Ranks whose loss is not a number.

#include <cstdint>
#include <optional>

#include "parallel/comm/communicator.h"

namespace parajoule::train {

/// Of one rank: since when it is lost.
class Lost {
 public:
  /// `step` counts from 1.
  void see(std::int64_t step, bool finite) {
    if (!since_ && !finite) since_ = step;
  }
  bool is() const { return since_.has_value(); }

  struct First {
    int rank;
    std::int64_t step;
  };
  /// Collective. Of all ranks of `group` the one that was lost first, which the others may have
  /// caught it from; `rank` is what this one is called. None if no rank is lost.
  std::optional<First> first(comm::Communicator& group, int rank) const;

 private:
  std::optional<std::int64_t> since_;
};

/// Collective. The lowest rank whose weights are not finite, if they end the run: those of any rank
/// do, or with a method that `fences` only those of all ranks.
std::optional<int> rank_without_weights(comm::Communicator& group, bool finite, bool fences);

}  // namespace parajoule::train
