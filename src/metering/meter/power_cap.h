#pragma once

// Lowers the power limit of NVIDIA GPUs to one value for the time of a run.

#include <filesystem>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/held_limits.h"

namespace parajoule::meter {

class PowerCap {
 public:
  /// Caps all GPUs that `options` leave to the run, or none. Throws Error{usage} for a cap that a
  /// GPU does not support or that is above its limit, else Error{environment}.
  PowerCap(base::Watts cap, const Options& options, const std::filesystem::path& folder,
           LimitCommand command = {});

  /// "GPU 0 has a limit of 400 W now", if somebody has changed one; else empty.
  std::string change() const;

 private:
  HeldLimits limits_;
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
