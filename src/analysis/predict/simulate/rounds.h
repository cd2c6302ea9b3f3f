#pragma once

// How fast ranks do something together, in rounds.

#include <algorithm>
#include <cstddef>
#include <functional>
#include <vector>

#include "base/quantity.h"
#include "parallel/comm/communicator.h"

namespace parajoule::simulate {

/// Of this machine, or of a virtual one.
using Clock = std::function<base::Seconds()>;

/// Of at least one value.
inline double median(std::vector<double> values) {
  std::ranges::sort(values);
  const std::size_t middle = values.size() / 2;
  return values.size() % 2 != 0 ? values[middle] : (values[middle - 1] + values[middle]) / 2;
}

/// Collective. How long `act` takes on the slowest rank.
base::Seconds timed(comm::Communicator& world, const Clock& clock,
                    const std::function<void()>& act);

struct Rounds {
  int count = 5;
  base::Seconds length{1};  ///< of each, about
  Clock clock;
  /// Runs each round, so that it can be metered.
  std::function<void(const std::function<void()>& round)> run = [](const auto& round) { round(); };
};

/// Collective. How often a second the slowest rank does `act` while all ranks do it, in each round.
std::vector<double> per_second(comm::Communicator& world, const Rounds& rounds,
                               const std::function<void()>& act);

}  // namespace parajoule::simulate
