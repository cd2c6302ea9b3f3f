#pragma once

#include "parallel/comm/communicator.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods {

class DelayedAveraging final : public Replicated {
 public:
  explicit DelayedAveraging(comm::Communicator& group) : Replicated(group) {}

  void step(Worker& worker) override;

 private:
  base::Vector mean_;  ///< of all replicas, from the weights at the beginning of the step
};

}  // namespace parajoule::methods
