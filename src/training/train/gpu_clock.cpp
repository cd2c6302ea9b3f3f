#include "training/train/gpu_clock.h"

#include <algorithm>

namespace parajoule::train {

void GpuClock::mark(Phases::Reached reached) noexcept {
  using comm::cuda::Event;
  try {
    const base::Seconds now = monotonic_now();
    marks_.push_back(
        {Event(comm::cuda::Stream::compute(), Event::Kind::timed), now, std::move(reached)});
  } catch (...) {
    failure_ = std::current_exception();
  }
}

std::size_t GpuClock::passed() const {
  if (failure_) std::rethrow_exception(failure_);
  const auto pending = [](const Mark& mark) { return !mark.event.passed(); };
  return std::size_t(std::ranges::find_if(marks_, pending) - marks_.begin());
}

/// A mark was passed after it was set and before now, which keeps the two clocks from drifting.
void GpuClock::deliver(std::size_t marks) {
  for (; marks > 0; --marks) {
    Mark mark = std::move(marks_.front());
    marks_.pop_front();
    if (last_)
      mark.time =
          std::clamp(last_->time + mark.event.since(last_->event), mark.time, monotonic_now());
    mark.reached(mark.time);
    last_ = std::move(mark);
  }
}

}  // namespace parajoule::train
