#pragma once

// A site's command that sets a GPU's power limit for users who are not root.

#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"

namespace parajoule::meter {

/// The words of the command. Without any, limits are set through NVML.
using LimitCommand = std::vector<std::string>;

/// Runs the command without a shell, with the GPU's UUID and the watts as its last arguments. It is
/// killed after ten seconds. Returns what went wrong.
std::optional<std::string> run_limit_command(LimitCommand command, const std::string& uuid,
                                             base::Watts limit);

}  // namespace parajoule::meter
