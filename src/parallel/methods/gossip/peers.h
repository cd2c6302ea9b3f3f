#pragma once

// Who gossips with whom. Every rank can work out the choice of every other.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/seed.h"
#include "parallel/methods/local/biased_choice.h"

namespace parajoule::methods {

/// Neighbours wait for each other, so ranks that are further apart are more steps apart.
inline constexpr std::int64_t drift_on_a_graph = 8;

/// The rank that `rank` chooses in its exchange number `exchange`: any other, all as likely. There
/// must be at least two ranks.
inline int gossip_peer(std::uint64_t seed, std::int64_t exchange, int rank, int ranks) {
  base::Stream stream = base::stream(seed, base::Purpose::strategy, exchange, rank);
  return (rank + 1 + int(stream.below(ranks - 1))) % ranks;
}

/// The partner of `rank` if all ranks are drawn into pairs; none for the last of an odd number.
inline std::optional<int> paired_peer(std::uint64_t seed, std::int64_t exchange, int rank,
                                      int ranks) {
  base::Stream stream = base::stream(seed, base::Purpose::strategy, exchange);
  const std::vector<std::int64_t> order = drawn(ranks, ranks, stream);
  const std::size_t beside = std::size_t(std::ranges::find(order, rank) - order.begin()) ^ 1U;
  if (beside == order.size()) return std::nullopt;
  return int(order[beside]);
}

}  // namespace parajoule::methods
