#pragma once

// `measure --power-cap`: a process of its own holds the cap, so that it is lifted even if we are
// killed.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "base/quantity.h"
#include "metering/meter/open.h"

namespace parajoule::measure {

/// In the note of a record whose command did not have its cap to the end.
inline constexpr std::string_view cap_lost = "the power cap may not have held: ";

/// The guard is outside of our group of processes and ignores all signals that it can. It also
/// keeps NVML out of this process, which may still have to fork.
class CapGuard {
 public:
  /// Returns when the GPUs have the cap. With or without one, it first lifts the caps of runs that
  /// were killed together with their guards. To be called by a process that has no threads. Throws
  /// as `meter::PowerCap` does.
  CapGuard(std::optional<base::Watts> cap, meter::Options options);
  ~CapGuard();
  CapGuard(const CapGuard&) = delete;
  CapGuard& operator=(const CapGuard&) = delete;

  /// -1 if there is none.
  pid_t process() const { return process_; }

  /// A line with `cap_lost` unless the GPUs still have the cap, or were to have none.
  std::optional<std::string> doubt() const;

  /// Returns when the cap is lifted. Gives what a person must be told, a line each.
  std::vector<std::string> end();

 private:
  void start(std::optional<base::Watts> cap);
  void stop();

  const meter::Options options_;
  pid_t process_ = -1;
  int line_ = -1;
  std::vector<std::string> troubles_;
};

}  // namespace parajoule::measure
