#pragma once

// A call that may never return, such as one into the driver of a GPU that hangs.

#include <future>
#include <system_error>
#include <thread>
#include <utility>

#include "base/no_signals.h"
#include "base/quantity.h"

namespace parajoule::meter {

/// The call runs in a thread of its own, which is left behind unless its result is taken. So the
/// function must own all that it uses.
template <class Result>
class TimedCall {
 public:
  /// Throws std::system_error if there is no room for a thread.
  template <class Function>
  explicit TimedCall(Function function) {
    std::packaged_task<Result()> task(std::move(function));
    result_ = task.get_future();
    const base::NoSignals while_starting;
    thread_ = std::thread(std::move(task));
  }
  ~TimedCall() {
    if (thread_.joinable()) thread_.detach();
  }
  TimedCall(const TimedCall&) = delete;
  TimedCall& operator=(const TimedCall&) = delete;

  bool returns_within(base::Seconds timeout) const {
    return result_.wait_for(timeout) == std::future_status::ready;
  }

  /// Waits for the result, or throws what the function threw.
  Result take() {
    thread_.join();
    return result_.get();
  }

 private:
  std::future<Result> result_;
  std::thread thread_;
};

/// Destroys whatever owns sources, because closing one calls its driver too. It waits up to 2 s.
template <class Owner>
void close_sources(Owner owner) {
  constexpr base::Seconds timeout{2};
  try {
    TimedCall<void> closing([owner = std::move(owner)]() mutable { owner = Owner(); });
    if (closing.returns_within(timeout)) closing.take();
  } catch (const std::system_error&) {
    return;  // Without room for a thread, this one has closed them.
  }
}

}  // namespace parajoule::meter
