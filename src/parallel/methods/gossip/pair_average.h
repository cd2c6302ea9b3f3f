#pragma once

// The atomic average of two ranks in AD-PSGD (adpsgd.cpp), and the bipartite graph that it needs.

#include <string_view>
#include <utility>
#include <vector>

#include "parallel/layout/topology.h"
#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods {

/// Whom an active rank may ask, each with its odds.
struct Partners {
  std::vector<layout::Mixing::Neighbour> listed = {};
  /// Instead of the list: any of the passive ranks 0, 2, 4 ... below this number, all as likely.
  int any_below = 0;
  bool empty() const { return listed.empty() && any_below == 0; }
};

/// The partners of `rank` in this topology; none for a passive one. Throws as layout::mixing does,
/// and Error{input} for a matrix that joins two active or two passive ranks.
Partners partners_of(std::string_view topology, int rank, int ranks);

class PairAverage {
 public:
  /// `ranks` gives the rank for each number in the topology; empty: the numbers are the ranks.
  PairAverage(SharedReplica& replica, Partners partners, std::vector<int> ranks = {})
      : replica_(replica), partners_(std::move(partners)), ranks_(std::move(ranks)) {}

  void prepare(Worker& worker);
  /// An active rank calls these before and after its pass. On a passive rank they do nothing.
  void begin(const Progress& progress);
  void end();
  /// The service of a passive rank.
  void answer(comm::Communicator& group);

 private:
  int choose(const Progress& progress) const;
  int rank_of(int number) const { return ranks_.empty() ? number : ranks_[std::size_t(number)]; }

  SharedReplica& replica_;
  Partners partners_;
  std::vector<int> ranks_;
  base::Vector theirs_, sent_;  ///< on a passive rank, both are the service's
  Transfers transfers_;
};

}  // namespace parajoule::methods
