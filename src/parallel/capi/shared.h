#pragma once

// Ranks that found each other over the program's own transport, and now talk through shared memory
// within a machine and through a relay between machines.

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "parallel/capi/relay.h"
#include "parallel/capi/requests.h"
#include "parallel/comm/group.h"
#include "parallel/comm/switchboard.h"

namespace parajoule::capi {

/// The ranks of this process: the one that trains, and perhaps a server.
class Shared {
 public:
  struct Wanted {
    std::vector<int> process;  ///< of each rank: the rank that trains there
    std::vector<int> machine;  ///< of each rank, from 0 in the order of their first ranks
    std::string name;          ///< the same in all processes; nobody else uses it
    std::size_t bytes;         ///< of shared memory, for each rank
    base::Seconds give_up;     ///< after which waiting for another rank fails
  };
  /// All `processes` call it together. Null in all of them unless those of each machine share
  /// memory, and enough of it.
  static std::unique_ptr<Shared> meet(comm::Communicator& processes, const Wanted& wanted);
  /// As if each process had a machine of its own.
  static std::unique_ptr<Shared> apart(int process, Wanted wanted);
  Shared(const Shared&) = delete;

  /// The processes with which this one shares no memory, and what takes the place of that.
  const std::vector<int>& peers() const { return peers_; }
  Relay& relay() { return *relay_; }

  comm::Communicator& world(int rank) { return ranks_.at(rank).world; }
  /// This rank has come to its end, and sends what is left to send.
  void leave(int rank) { ranks_.at(rank).board.leave(); }
  /// The same without waiting for anybody.
  void leave_at_once(int rank);
  void fail(const comm::Failure& own) { ranks_.at(own.rank).board.fail(own); }

 private:
  struct Rank {
    explicit Rank(comm::Seat seat) : board(std::move(seat)), world(board) {}
    comm::Switchboard board;
    comm::Group world;
  };
  /// `segments` of the ranks of this machine.
  Shared(int process, const Wanted& wanted,
         const std::vector<std::shared_ptr<comm::Segment>>& segments);

  std::vector<int> peers_;
  std::unique_ptr<Relay> relay_;
  std::map<int, Rank> ranks_;
};

/// A transfer in shared memory. While it is waited for, the program gets control now and then: to
/// look whether the other ranks still come, and whether somebody wants to interrupt it.
comm::Request interruptible(Requests& requests, comm::Request transfer);

}  // namespace parajoule::capi
