#pragma once

// Lowers the power limit of NVIDIA GPUs for the time of a run.

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/open.h"

namespace parajoule::meter {

/// A limit outlives the process that set it, until the driver is unloaded (nvml.h, at
/// nvmlDeviceSetPowerManagementLimit). So each capped GPU has a file in `folder` with its earlier
/// limit. Runs keep that file locked, and the last one to leave restores the limit. If they were
/// all killed, the file is still there for `restore_power_limits`.
class PowerCap {
 public:
  /// Caps all GPUs that `options` leave to the run, or none. Throws Error{usage} for a cap that a
  /// GPU does not support or that is above its limit, else Error{environment}.
  PowerCap(base::Watts cap, const Options& options, const std::filesystem::path& folder);
  ~PowerCap();
  PowerCap(const PowerCap&) = delete;
  PowerCap& operator=(const PowerCap&) = delete;

  /// "GPU 0 has a limit of 400 W now", if somebody has changed one; else empty.
  std::string change() const;

 private:
  class Capped;
  std::unique_ptr<Capped> capped_;
};

/// Restores the limits of GPUs whose runs have ended without doing so. Gives a line for each GPU:
/// that it has its limit back, or why not. A limit that somebody has changed since is left alone.
std::vector<std::string> restore_power_limits(const Options& options,
                                              const std::filesystem::path& folder);

/// Whether a GPU has a cap of ours, as far as this user can see. Does not load NVML.
bool any_power_cap(const std::filesystem::path& folder);

/// PARAJOULE_RUNTIME_DIR, else /run/parajoule: like the limits, it does not survive a reboot.
std::filesystem::path power_caps_folder();

}  // namespace parajoule::meter
