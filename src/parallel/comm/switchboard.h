#pragma once

// The one place of a rank where notes come in, transfers go on, and the rank waits.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/comm/messages.h"
#include "parallel/comm/moving.h"
#include "parallel/comm/seat.h"

namespace parajoule::comm {

/// Notes of one collective that have come; they may come before this rank does.
struct Rendezvous {
  std::vector<Note> arrived;
  std::vector<int> finished;  ///< ranks of the world
  std::vector<int> waiting;
};

/// A rank and its services share it. `progress`, `wait`, `fail`, `leave` and what `begin` returns
/// take its mutex themselves; for all else the caller holds it.
class Switchboard {
 public:
  explicit Switchboard(Seat seat);

  using Held = std::unique_lock<std::recursive_mutex>;
  [[nodiscard]] Held hold() { return Held(mutex_); }
  /// All threads that wait here look again. Needs no mutex.
  void wake() { seat_.node.ring_own_bell(); }
  /// Once `flag` is set, waits of the calling thread throw. `wake` after setting it.
  static void give_up_when(const std::atomic<bool>& flag);

  Seat& seat() { return seat_; }
  Messages& messages() { return messages_; }
  /// Memory of this rank alone, for what comes from other nodes.
  Memory& scratch();

  /// The notes of collective `sequence` of group `context`.
  Rendezvous& rendezvous(std::uint64_t context, std::uint64_t sequence);
  void forget(std::uint64_t context, std::uint64_t sequence);

  /// How many groups of this name there have been before on this rank.
  std::uint64_t count_group(std::uint64_t name) { return groups_[name]++; }

  /// Takes over what has been started and goes on with it whenever this rank calls.
  Request begin(std::unique_ptr<Moving> moving);

  /// Takes what has come and goes on with everything under way, without waiting. Throws Error{peer}
  /// once a rank is known to be out.
  void progress();

  /// Returns when `moving` has finished, or `enough` says so. Sleeps; reports and gives up as the
  /// options say. The caller does not hold the mutex.
  void wait(Moving& moving, const std::function<bool()>& enough = [] { return false; });

  /// Tells all ranks, here and on other nodes, that `failure.rank` is out. If another is known to
  /// be out already, that stands.
  void fail(const Failure& failure) noexcept;

  /// This rank has come to its end; sends what is left to send.
  void leave();

 private:
  class Underway;
  class Patience;

  void take(const Note& note);
  std::optional<Failure> failure() const;
  void throw_if_out() const;
  void look_after(Moving& moving);
  /// A rank that has left, without which there is no going on.
  std::optional<int> missed(const Absence& absence) const;
  void answer(const Note& question);

  std::recursive_mutex mutex_;
  Seat seat_;
  Messages messages_;
  std::optional<Memory> scratch_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Rendezvous> rendezvous_;
  std::map<std::uint64_t, std::uint64_t> groups_;
  std::vector<Moving*> under_way_;  ///< in the order of their start
  std::vector<Note> notes_;         ///< room for those just collected
  std::vector<Patience*> long_waits_;
  std::uint64_t wait_graphs_ = 0;  ///< so far
};

}  // namespace parajoule::comm
