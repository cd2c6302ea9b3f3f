#pragma once

// `--power-cap` and `--save-energy`: a process of its own sets the limits, so that they are
// restored even if we are killed.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "base/quantity.h"
#include "metering/meter/open.h"
#include "metering/meter/power_cap.h"

namespace parajoule::saver {

/// The guard is outside of our group of processes and ignores all signals that it can. It also
/// keeps NVML out of this process, which may still have to fork.
class CapGuard {
 public:
  struct Wanted {
    std::optional<base::Watts> cap = {};
    bool varies = false;  ///< There may be a `claim`.
    meter::LimitCommand command = {};
  };

  /// Returns when the GPUs have the cap. With or without one, it first lifts the caps of runs that
  /// were killed together with their guards. To be called by a process that has no threads. Throws
  /// as `meter::PowerCap` does.
  CapGuard(Wanted wanted, meter::Options options);
  ~CapGuard();
  CapGuard(const CapGuard&) = delete;
  CapGuard& operator=(const CapGuard&) = delete;

  /// -1 if there is none.
  pid_t process() const { return process_; }

  /// Returns why the cap may not have held, unless the GPUs still have it or were to have none.
  std::optional<std::string> doubt() const;

  /// These three are the constructor of a `meter::PowerCap` that varies, its `vary`, and its
  /// destructor. `ranks` say which GPUs are taken. Limits are lifted unless `set` is repeated
  /// within 30 s, and after `release` it does nothing.
  std::vector<meter::LimitRange> claim(const std::vector<meter::GpuVariables>& ranks,
                                       int own_processes) const;
  void set(const std::vector<double>& limits) const;
  /// Returns a line for each limit that the first attempt has left.
  std::vector<std::string> release() const;

  /// Returns when the cap is lifted. Gives what a person must be told, a line each.
  std::vector<std::string> end();

 private:
  void start();
  void stop();

  const Wanted wanted_;
  const meter::Options options_;
  pid_t process_ = -1;
  int line_ = -1;
  std::vector<std::string> troubles_;
};

}  // namespace parajoule::saver
