#pragma once

// A rank's NCCL communicators, the one stream on which they work, and their watchdog.

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/comm/gpu/nccl_library.h"

namespace parajoule::comm::nccl {

/// The rank's thread may be blocked in CUDA behind a kernel that waits for a dead rank. So two
/// threads watch, and abort all communicators: a service hears of other ranks, and a timer looks at
/// NCCL and the stream. The service's wait also keeps the host's transfers moving.
class WatchedStream {
 public:
  WatchedStream(Communicator& host, int gpu, base::Seconds give_up);
  ~WatchedStream();

  /// Collective over `group`. The communicator lives as long as this object.
  Comm connect(Communicator& group);
  /// Runs `calls`, which return NCCL's status, as one group after all that was computed so far.
  /// The host waits for the peers' calls whenever NCCL has to make a new connection.
  cuda::Event launch(Comm comm, const std::function<int(void* stream)>& calls);

  /// Throws the failure that the watchdog has found.
  void check();
  /// The same, but first looks for news from other ranks.
  void poll();
  /// Returns when all launches have finished.
  void drain();
  void abort() noexcept;

 private:
  using Clock = std::chrono::steady_clock;
  enum class Peers : std::uint8_t { warn, leave };

  void call(const std::function<int()>& function);
  void await_call();
  bool busy();
  void listen();
  void watch();
  void inspect();
  base::Error timeout() const;
  void take_warning(int from);
  void take_host_failure(const base::Error& error);
  void fail(const base::Error& error, base::Seconds grace, Peers peers);
  void warn_peers() noexcept;

  const Library& nccl_ = library();
  int gpu_;
  base::Seconds give_up_;
  cuda::Stream stream_ = cuda::Stream::create();

  /// NCCL allows one thread at a time. No thread holds either mutex in a call of cuda.h.
  std::mutex calling_;
  std::vector<Comm> comms_;  ///< The one that was used last is the last.
  std::unique_ptr<Communicator> warnings_;
  bool aborted_ = false;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<base::Error> failure_;
  Clock::time_point final_at_;        ///< Until then, the host's failure replaces it as the cause.
  std::deque<cuda::Event> launches_;  ///< Only the timer removes those that have finished.
  Clock::time_point moved_at_;        ///< when the first of them became the first

  std::unique_ptr<Service> service_;
  std::thread timer_;
};

}  // namespace parajoule::comm::nccl
