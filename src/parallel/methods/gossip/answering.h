#pragma once

// What the methods share whose ranks answer each other while they compute.

#include <cstdint>
#include <memory>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/gossip/fenced.h"
#include "parallel/methods/own_vector.h"

namespace parajoule::methods {

/// A service may not write to weights that a pass is reading. So a rank's weights x lie in a vector
/// of their own, under a lock, and `worker.weights()` is the snapshot of x that the last step took
/// at its end. The service runs from `enter` until all ranks have come to `leave`, so a rank that
/// has finished still answers.
class Answering : public Fenced {
 public:
  explicit Answering(comm::Communicator& group);

  void enter(Worker& worker) final;
  void leave(Worker& worker) final;
  /// Of x. Both leave first.
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) final;
  void finish(Worker& worker) final;
  /// Unless all ranks have left, it stores x as it is at this moment.
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  std::vector<Staleness> staleness() const final { return {staleness_}; }

 protected:
  enum Tag : int { request = 1, reply, first_free_tag };

  /// Once, before the service first starts: the place for `worker.spare()`.
  virtual void prepare(Worker&) {}
  /// Before each start of the service.
  virtual void entering(Worker&) {}
  /// The function of the service.
  virtual void answer(comm::Communicator& group) = 0;
  /// Collective. Once no rank asks any more, makes `answer` return.
  virtual void dismiss();
  /// Collective, when the service has ended.
  virtual void left() {}
  /// For the destructor of the class that has `answer`, whose members the service uses.
  void abandon_service() { service_.reset(); }

  /// In `answer`: waits for a request, and returns who sent it; the message is still to be
  /// received. After `dismiss` it returns this rank itself.
  int next_request(comm::Communicator& group) const;

  /// x <- x + part (theirs - x), unless theirs are not finite. The caller holds the lock.
  void mix(base::Vector theirs, double part);
  /// The optimizer's step on x, by the worker's gradients.
  void update(Worker& worker);
  /// The end of a step.
  void take_snapshot(Worker& worker);

  /// For messages without values.
  base::Vector nothing() const { return (*x_)[{0, 0}]; }

  std::unique_ptr<comm::Service> service_;
  std::unique_ptr<comm::Lock> lock_;
  OwnVector x_;
  std::int64_t changes_ = 0;  ///< of x since the snapshot, by others; under the lock
  std::int64_t steps_ = 0;

 private:
  bool entered_ = false;
  Staleness staleness_;
};

}  // namespace parajoule::methods
