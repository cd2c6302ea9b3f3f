#pragma once

// Lowers the power limit of NVIDIA GPUs for the time of a run.

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/limit_command.h"
#include "metering/meter/open.h"

namespace parajoule::meter {

/// The watts between which a GPU's limit may vary.
struct LimitRange {
  std::string uuid;
  double lowest = 0;
  double found = 0;
};

/// A limit outlives the process that set it, until the driver is unloaded (nvml.h, at
/// nvmlDeviceSetPowerManagementLimit). So each capped GPU has a file in `folder` with its earlier
/// limit. Runs keep that file locked, and the last one to leave restores the limit. If they were
/// all killed, the file is still there for `restore_power_limits`.
class PowerCap {
 public:
  /// Caps all GPUs that `options` leave to the run, or none. Throws Error{usage} for a cap that a
  /// GPU does not support or that is above its limit, else Error{environment}.
  PowerCap(base::Watts cap, const Options& options, const std::filesystem::path& folder,
           LimitCommand command = {});

  /// Takes the same GPUs for this run alone, and leaves their limits until `vary`. It also refuses
  /// a GPU on which more than `own_processes` compute.
  struct Varying {
    int own_processes = 0;
  };
  PowerCap(Varying varying, const Options& options, const std::filesystem::path& folder,
           LimitCommand command = {});
  ~PowerCap();
  PowerCap(const PowerCap&) = delete;
  PowerCap& operator=(const PowerCap&) = delete;

  /// "GPU 0 has a limit of 400 W now", if somebody has changed one; else empty.
  std::string change() const;

  std::vector<LimitRange> ranges() const;

  /// Sets these watts, within the `ranges`; without any, those that were found. Throws
  /// Error{environment} if that fails, or if somebody has changed a limit.
  void vary(const std::vector<double>& limits);

 private:
  class Capped;
  std::unique_ptr<Capped> capped_;
};

/// Restores the limits of GPUs whose runs have ended without doing so. Gives a line for each GPU:
/// that it has its limit back, or why not. A limit that somebody has changed since is left alone.
std::vector<std::string> restore_power_limits(const Options& options,
                                              const std::filesystem::path& folder,
                                              const LimitCommand& command = {});

/// Whether a GPU has a cap of ours, as far as this user can see. Does not load NVML.
bool any_power_cap(const std::filesystem::path& folder);

/// PARAJOULE_RUNTIME_DIR, else /run/parajoule, or for users who cannot write there
/// /dev/shm/parajoule-limits-UID. Like the limits, these do not survive a reboot.
std::filesystem::path power_caps_folder();

}  // namespace parajoule::meter
