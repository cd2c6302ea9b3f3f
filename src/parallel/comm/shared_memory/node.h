#pragma once

// The ranks that share memory with this one, and all that goes between them.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <sched.h>

#include "base/quantity.h"
#include "parallel/comm/note.h"
#include "parallel/comm/shared_memory/segment.h"

namespace parajoule::comm {

// What stands at the beginning of every rank's segment: where the others find it.

/// A rank sleeps on its own bell, and whoever has something for it rings.
class Bell {
 public:
  /// To be read before one looks for what there is to do: `sleep` returns at once if the bell has
  /// been rung since.
  std::uint32_t rung() const { return rung_.load(std::memory_order_seq_cst); }
  void ring();
  void sleep(std::uint32_t since, base::Seconds at_most);

 private:
  static_assert(std::atomic<std::uint32_t>::is_always_lock_free);
  std::atomic<std::uint32_t> rung_{0};
  std::atomic<std::uint32_t> asleep_{0};  ///< threads: the rank and its services
};

/// Lies in shared memory, one a rank; the rings of the ranks of its node follow it.
struct Desk {
  enum class State : std::uint32_t { present, left, failed };

  alignas(64) Bell bell;
  /// Set by others: one of the node has left or failed, look at all desks.
  alignas(64) std::atomic<std::uint32_t> alarm{0};
  /// Below: written by its owner, before `state` says so.
  alignas(64) std::atomic<State> state{State::present};
  std::int32_t failed_rank = 0;
  std::array<char, 512> failure = {};
  cpu_set_t cores = {};  ///< on which the owner may run
};

/// The way of notes from one rank to another of its node.
/// A queue in shared memory with one writer and one reader and no lock: a rank that is killed in
/// the middle leaves it whole.
///   notes `read` ... `written` - 1 (modulo the slots) are under way
class Ring {
 public:
  static constexpr std::size_t slots = 64;

  /// False if there is no room.
  bool push(const Note& note) {
    const std::uint64_t at = written_.load(std::memory_order_relaxed);
    if (at - read_.load(std::memory_order_acquire) == slots) return false;
    notes_[at % slots] = note;
    written_.store(at + 1, std::memory_order_release);
    return true;
  }

  std::optional<Note> pop() {
    const std::uint64_t at = read_.load(std::memory_order_relaxed);
    if (at == written_.load(std::memory_order_acquire)) return std::nullopt;
    const Note note = notes_[at % slots];
    read_.store(at + 1, std::memory_order_release);
    return note;
  }

 private:
  static_assert(std::atomic<std::uint64_t>::is_always_lock_free);
  alignas(64) std::atomic<std::uint64_t> written_{0};
  alignas(64) std::atomic<std::uint64_t> read_{0};
  alignas(64) std::array<Note, slots> notes_{};
};

/// This rank's seat among the ranks of its node. Members are counted from 0 in the order of their
/// ranks.
class Node {
 public:
  /// Bytes at the beginning of each segment that desk and rings take, for a node of `members`.
  static std::size_t head_bytes(int members);
  /// Lays out desk and rings in one's own segment, before others look at it.
  static void furnish(Segment& segment, int members);

  /// Furnished segments of the ranks `ranks` (in the world), this one's being number `own`.
  Node(std::vector<int> ranks, std::vector<std::shared_ptr<Segment>> segments, int own);

  int size() const { return int(ranks_.size()); }
  int own() const { return own_; }
  int rank_of(int member) const { return ranks_[std::size_t(member)]; }
  std::optional<int> member_of(int rank) const;
  const std::shared_ptr<Segment>& segment() const { return segments_[std::size_t(own_)]; }
  std::byte* at(int member, std::uint64_t place) const;

  /// Never waits: what does not fit stays with this rank until `flush`.
  void post(int member, const Note& note);
  /// False if something is still left.
  bool flush();
  /// Appends what has arrived, in the order of each sender.
  void collect(std::vector<Note>& into);

  std::uint32_t bell() const { return desk(own_).bell.rung(); }
  void ring_own_bell() { desk(own_).bell.ring(); }
  /// Sleeps until the bell has been rung since `since`, at most so long; a little while awake
  /// first, if every rank of the node has a core of its own.
  void sleep(std::uint32_t since, base::Seconds at_most);

  /// Tells all that this rank is out. The first cause stands.
  void fail(const Failure& failure) noexcept;
  void leave() noexcept;
  /// What a member has told, if one has.
  std::optional<Failure> failure() const;
  bool left(int member) const;
  /// A member whose process is gone without a word.
  std::optional<int> dead() const;

 private:
  Desk& desk(int member) const;
  Ring& ring(int to, int from) const;
  void alarm() noexcept;

  std::vector<int> ranks_;
  std::vector<std::shared_ptr<Segment>> segments_;
  int own_;
  bool awake_first_;
  std::vector<std::deque<Note>> unsent_;  ///< for each member
};

}  // namespace parajoule::comm
