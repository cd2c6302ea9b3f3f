#pragma once

#include <ctime>

#include "base/quantity.h"

namespace parajoule::base {

/// The CPU time of the calling thread. It stands still while others have the core.
inline Seconds thread_cpu_time() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return Seconds(double(time.tv_sec) + 1e-9 * double(time.tv_nsec));
}

}  // namespace parajoule::base
