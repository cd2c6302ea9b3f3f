#pragma once

#include <string_view>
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

/// Of `rank` in this topology; none for a passive one. Throws as layout::mixing does, and
/// Error{input} for a matrix that joins two active or two passive ranks.
Partners partners_of(std::string_view topology, int rank, int ranks);

class Adpsgd : public Answering {
 public:
  Adpsgd(comm::Communicator& group, Partners partners)
      : Answering(group), partners_(std::move(partners)) {}
  ~Adpsgd() override { abandon_service(); }

  void step(Worker& worker) override;

 protected:
  /// Around the pass. A passive rank does nothing here.
  void begin_average(const Progress& progress);
  void end_average();
  /// The rank of the group that is number `partner` of the topology.
  virtual int rank_of(int partner) const { return partner; }

 private:
  void prepare(Worker& worker) final;
  void answer(comm::Communicator& group) final;
  int choose(const Progress& progress) const;

  Partners partners_;
  base::Vector theirs_, sent_;  ///< on a passive rank, both are the service's
  Transfers transfers_;
};

}  // namespace parajoule::methods
