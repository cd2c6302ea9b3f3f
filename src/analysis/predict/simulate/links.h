#pragma once

// Latency and bandwidth of a machine's links out of what transfers took there: those with which the
// virtual world is nearest to all of them.

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "analysis/predict/simulate/rounds.h"
#include "base/vector.h"
#include "parallel/comm/communicator.h"
#include "parallel/virtual_time/options.h"

namespace parajoule::simulate {

/// Something that the ranks of a group do together, on two vectors.
struct Transfer {
  std::string name;
  std::size_t count;  ///< float32
  std::function<void(comm::Communicator&, base::Vector own, base::Vector other)> act;
  std::vector<double> seconds = {};  ///< measured, on the slowest rank
};

/// What transfers took among the ranks of a node, and among all ranks of several nodes. Each is
/// empty where there is no such link.
struct LinkTimes {
  int ranks = 1;
  int ranks_per_node = 1;
  std::vector<Transfer> near = {};
  std::vector<Transfer> far = {};
};

/// Makes what methods make: sums of all gradients and of parts, and vectors from one rank to
/// another.
class LinkMeter {
 public:
  /// Collective. `count` float32 are what methods send as a whole. Throws Error{usage} on all ranks
  /// unless each node has equally many.
  LinkMeter(comm::Communicator& world, std::size_t count, Clock clock);

  /// Collective. Each transfer once; how long they took together.
  base::Seconds measure();

  const LinkTimes& times() const { return times_; }

 private:
  base::Seconds measure(std::vector<Transfer>& transfers, comm::Communicator& group);

  comm::Communicator& world_;
  Clock clock_;
  base::Vector own_, other_;
  std::unique_ptr<comm::Communicator> node_;  ///< the ranks of this node
  /// All ranks node by node, as a simulation places them; null if the world has that order.
  std::unique_ptr<comm::Communicator> ordered_;
  LinkTimes times_;
};

struct Links {
  std::optional<virtual_time::Link> node = {};
  std::optional<virtual_time::Link> network = {};
};

/// What was measured at least once.
Links fitted(const LinkTimes& times);

/// What a transfer takes in virtual time: one of `near` among the ranks of a node, one of `far`
/// among all.
base::Seconds simulated(const Transfer& transfer, int ranks, int ranks_per_node,
                        const Links& links);

}  // namespace parajoule::simulate
