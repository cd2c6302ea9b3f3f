#pragma once

// The rule of stale synchronous parallel: a rank that is too far ahead gets no answer yet.

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "parallel/methods/server/parameter_server.h"

namespace parajoule::methods {

/// The drift of ranks that are at most `lead` steps ahead.
inline std::int64_t drift_within(std::int64_t lead) { return std::min(lead, usual_drift - 1) + 1; }

class StalenessBound {
 public:
  StalenessBound(ParameterServer& server, std::int64_t bound) : server_(server), bound_(bound) {}

  /// The rank with the fewest pushes, the first of equals, and how many it has.
  std::pair<int, std::int64_t> slowest() const {
    return *std::ranges::min_element(server_.pushes(), {},
                                     [](const auto& of) { return of.second; });
  }
  /// t_p - min_i t_i
  std::int64_t ahead(int rank) const { return server_.pushes().at(rank) - slowest().second; }

  /// `rank` has pushed, and waits for the weights.
  void hold(int rank) { waiting_.push_back(rank); }
  /// Sends the weights to each waiting rank that is within the bound.
  void release(Worker& worker) {
    std::erase_if(waiting_, [&](int rank) {
      if (ahead(rank) > bound_) return false;
      server_.answer(rank, worker.weights());
      return true;
    });
  }

 private:
  ParameterServer& server_;
  std::int64_t bound_;
  std::vector<int> waiting_;  ///< in the order of their pushes
};

}  // namespace parajoule::methods
