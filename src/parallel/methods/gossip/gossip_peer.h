#pragma once

// Who gossips with whom.

#include <cstdint>

#include "base/seed.h"

namespace parajoule::methods {

/// The rank that `rank` chooses in its exchange number `exchange`: any other, all as likely. Every
/// rank can work it out for every other. Of at least two ranks.
inline int gossip_peer(std::uint64_t seed, std::int64_t exchange, int rank, int ranks) {
  base::Stream stream = base::stream(seed, base::Purpose::strategy, exchange, rank);
  return (rank + 1 + int(stream.below(ranks - 1))) % ranks;
}

}  // namespace parajoule::methods
