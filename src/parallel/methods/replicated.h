#pragma once

// What the methods share in which every rank trains a replica of its own.

#include "parallel/comm/communicator.h"
#include "parallel/methods/method.h"

namespace parajoule::methods {

/// What is evaluated is the mean of the replicas; the end takes it, and drops what is under way.
class Replicated : public Method {
 public:
  explicit Replicated(comm::Communicator& group) : group_(group) {}

  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void finish(Worker& worker) override;
  bool apart() const override { return true; }

 protected:
  /// Of vectors like those of every rank: leaves on all of them their mean. All ranks call it.
  virtual void average(base::Vector weights, base::Vector buffers);
  /// For what is under way; nothing of it is applied.
  virtual void wait() {}

  comm::Communicator& group_;
};

}  // namespace parajoule::methods
