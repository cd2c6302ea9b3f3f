#pragma once

// Streams as queues of work, with $STANDIN_STREAMS.
//
// An early stream runs its work as soon as events allow. A late one runs only what is needed: by a
// host that waits or keeps polling, by needed work behind an event, or by another rank's needed
// call of NCCL. With compute_late, default streams are late and all others early; compute_early is
// the reverse. Work runs under the state's mutex, on whichever thread finds it ready.

#include <cstdint>
#include <deque>
#include <functional>
#include <string>

namespace standin {

enum class Need : std::uint8_t { none, awaited };

struct Work {
  std::function<bool(Need)> advance;  ///< never blocks; true once the work is done
  std::function<bool()> awaited_by_peer = {};
};

struct Queue {
  int gpu = 0;
  int number = 0;  ///< 0: the GPU's default stream
  std::deque<Work> work = {};
  long done = 0, needed = 0;
};

/// The point at which a queue has done `count` pieces of work.
struct Mark {
  Queue* queue = nullptr;
  long count = 0;

  bool passed() const { return queue == nullptr || queue->done >= count; }
  void need() const;
};

/// Whether $STANDIN_STREAMS is set.
bool queued();
Queue& queue_of(void* stream);
Mark end_of(void* stream);
Mark enqueue(void* stream, Work work);
/// Without queues, `action` runs at once.
Mark in_order(void* stream, const std::function<void()>& action);
/// Whether the mark has passed. A host that keeps asking, and adds no work, needs it.
bool poll(Mark mark);
/// The host waits. The caller of these two must not hold the mutex.
void await(Mark mark, const char* kind);
void await_gpu();
/// Starts the thread that serves other ranks while the host does something else.
void serve_peers();
/// Work calls this when it has got on without being done.
void note_progress();

/// A line of the trace: KIND STREAM DETAILS.
void trace(const char* kind, int stream, const std::string& details);
/// Ends the process with status 99.
[[noreturn]] void fatal(const std::string& why);

int& thread_gpu();
/// The CUDA operator that this thread is in, or null. kernels.cpp computes all its results.
const char*& current_operator();

}  // namespace standin
