#pragma once

// Methods whose ranks answer each other in a background service while they compute.

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/methods/gossip/finite_mean.h"
#include "parallel/methods/method.h"
#include "parallel/methods/own_vector.h"

namespace parajoule::methods {

inline constexpr int request_tag = 1, reply_tag = 2, first_free_tag = 3;

/// The weights x that a rank shares with its service. A service may not write to weights that a
/// pass is reading. So x is a vector of its own, under a lock, and `worker.weights()` is the
/// snapshot of x that the last step took at its end.
struct SharedReplica {
  /// x <- x + part (theirs - x), unless theirs are not finite. The caller holds the lock.
  void mix(base::Vector theirs, double part);
  /// The optimizer's step on x, by the worker's gradients.
  void update(Worker& worker);
  /// Ends a step.
  void take_snapshot(Worker& worker);

  /// The service waits here for a request, and learns who sent it; the message is still to be
  /// received. When the service is dismissed, the result is this rank itself.
  int next_request(comm::Communicator& of_service) const;
  /// The vector for messages without values.
  base::Vector nothing() const { return (*x)[{0, 0}]; }

  comm::Communicator& group;
  comm::Service& service;
  std::unique_ptr<comm::Lock> lock = service.make_lock();
  OwnVector x = {};
  std::int64_t changes = 0;  ///< of x since the snapshot, by others; under the lock
  std::int64_t steps = 0;
  Staleness staleness = {.rank = group.rank()};
};

/// Runs a paper's rule and its service. The service runs from `enter` until all ranks have come to
/// `leave`, so a rank that has finished still answers. The mean of the finite x is evaluated.
class Answering final : public Method {
 public:
  class Rule {
   public:
    virtual ~Rule() = default;
    virtual void step(Worker& worker) = 0;
    /// The function of the service.
    virtual void answer(comm::Communicator& group) = 0;

    /// Runs once, before the service first starts: the place for `worker.spare()`.
    virtual void prepare(Worker&) {}
    /// Runs before each start of the service.
    virtual void entering(Worker&) {}
    /// Makes `answer` return, once no rank asks any more. Collective.
    virtual void dismiss(SharedReplica& replica);
    /// Runs when the service has ended. Collective.
    virtual void left() {}
    /// How much this rank's x counts in the mean; above 0.
    virtual double weight() const { return 1; }
    /// The caller of `save` holds the replica's lock.
    virtual void save(base::Archive&) const {}
    virtual void load(const base::Archive&) {}
  };
  using MakeRule = std::function<std::unique_ptr<Rule>(SharedReplica&)>;

  Answering(comm::Communicator& group, std::unique_ptr<comm::Service> service,
            const MakeRule& make_rule);

  void step(Worker& worker) override;
  void enter(Worker& worker) override;
  void leave(Worker& worker) override;
  /// Both of these leave first.
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void finish(Worker& worker) override;
  /// Unless all ranks have left, it stores x as it is at this moment.
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  bool apart() const override { return true; }
  std::vector<Staleness> staleness() const override { return {replica_.staleness}; }

 private:
  SharedReplica replica_;
  FiniteMean mean_;
  std::unique_ptr<Rule> rule_;
  bool entered_ = false;
  std::unique_ptr<comm::Service> service_;  ///< last, so it ends before all that it uses
};

/// The `make` of an entry whose rule is `Class`.
template <class Class>
std::unique_ptr<Method> answering(comm::Communicator& group, const base::Settings& settings) {
  return std::make_unique<Answering>(group, group.beside(), [&](SharedReplica& replica) {
    return std::make_unique<Class>(replica, settings);
  });
}

}  // namespace parajoule::methods
