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
  /// Replaces these vectors by their mean over all ranks. Collective.
  virtual void average(base::Vector weights, base::Vector buffers);
  /// Waits for what is under way; nothing of it is applied.
  virtual void wait() {}

  comm::Communicator& group_;
};

}  // namespace parajoule::methods
