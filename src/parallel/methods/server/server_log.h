#pragma once

// What a parameter server sees of the ranks that push to it.

#include <cstdint>
#include <map>
#include <vector>

#include "parallel/methods/staleness.h"

namespace parajoule::methods {

/// Staleness is counted when a push arrives, also of one that is then dropped.
class ServerLog {
 public:
  /// After each meeting of all ranks, where pushes are counted from 0 again.
  void begin(int workers);
  /// Push number `count` of `rank` since then, from 1.
  void pushed(int rank, std::int64_t count);
  /// A rank that has pushed `count` times takes no more steps: it is the slowest no longer.
  void left(std::int64_t count);
  void updated() { ++updates_; }
  void answered(int rank) { sent_at_[std::size_t(rank)] = updates_; }

  const std::vector<Staleness>& staleness() const { return staleness_; }

 private:
  std::int64_t updates_ = 0;
  std::vector<std::int64_t> sent_at_;       ///< updates until each rank's weights were sent
  std::map<std::int64_t, int> with_count_;  ///< how many ranks have pushed so many times
  std::vector<Staleness> staleness_;
};

}  // namespace parajoule::methods
