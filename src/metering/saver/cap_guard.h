#pragma once

// `--power-cap` and `--save-energy`: a process of its own sets the limits, so that they are
// restored even if we are killed.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "base/quantity.h"
#include "metering/meter/open.h"
#include "metering/meter/varying_limits.h"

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

  /// Lifts the cap of a job that was told to end. Whoever told it may soon kill the guard too.
  void lift_cap() const;

  /// These three are the constructor, `use` and `vary` of `meter::VaryingLimits`. `ranks` say which
  /// GPUs are visible, and `steps` is the job's PARAJOULE_REGIONS. Limits are lifted unless `vary`
  /// is repeated within 30 s.
  std::vector<meter::VisibleGpu> claim(const std::vector<meter::GpuVariables>& ranks,
                                       int own_processes) const;
  void use(const std::vector<std::size_t>& places, const std::filesystem::path& steps) const;
  meter::LimitState vary(const std::vector<double>& limits) const;

  /// Restores all limits for good. Returns a line for each that the first attempt has left.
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
