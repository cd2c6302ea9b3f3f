#pragma once

// What stands at the beginning of every rank's segment: where the others find it.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include <sched.h>

#include "base/quantity.h"
#include "parallel/comm/note.h"

namespace parajoule::comm {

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

}  // namespace parajoule::comm
