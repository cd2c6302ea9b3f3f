#pragma once

// What answers other ranks while this one computes.

#include <functional>
#include <memory>

namespace parajoule::comm {

class Communicator;

/// Keeps a rank and its services from using the same memory at the same time. First come, first
/// served; waiting for it sleeps, and throws as a waiting call of a communicator does.
class Lock {
 public:
  virtual ~Lock() = default;
  virtual void lock() = 0;
  virtual void unlock() = 0;
};

/// Holds a lock until it goes out of scope.
class [[nodiscard]] Hold {
 public:
  explicit Hold(Lock& lock) : lock_(lock) { lock_.lock(); }
  ~Hold() { lock_.unlock(); }
  Hold(const Hold&) = delete;
  Hold& operator=(const Hold&) = delete;

 private:
  Lock& lock_;
};

/// A function that runs beside a rank: in a thread, or in virtual time in a fiber. It may use
/// `group()`, locks and vectors, and nothing else of its rank.
class Service {
 public:
  /// Ends a function that still runs at its next wait, without a word to other ranks.
  virtual ~Service() = default;

  /// Sends and receives the same messages as the communicator that made the service; tags tell what
  /// is for whom. Its `await` may last any time without being reported as a stall. It has no
  /// collectives, but groups made from it have: with the services of their other members.
  virtual Communicator& group() = 0;
  virtual std::unique_ptr<Lock> make_lock() = 0;

  /// Again only after `join`. If `body` throws, this rank has failed.
  virtual void start(std::function<void()> body) = 0;
  /// Returns when the function has returned.
  virtual void join() = 0;
};

}  // namespace parajoule::comm
