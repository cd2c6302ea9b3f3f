#pragma once

// Devices that one family meters and the number of another one holds.

#include <memory>
#include <vector>

#include "metering/meter/source.h"

namespace parajoule::meter {

/// Makes the processor `grace N`, which hwmon meters, part of `module N`, which NVML meters, where
/// both are there: the module's number holds it.
void relate_modules(std::vector<std::unique_ptr<Source>>& sources);

/// Makes GPUs part of the platform that RAPL meters (psys), if it does: its counter has all devices
/// that are fed by the platform, add-on devices among them (Intel SDM vol. 4, MSR 64DH,
/// MSR_PLATFORM_ENERGY_COUNTER).
void relate_platform(std::vector<std::unique_ptr<Source>>& sources);

}  // namespace parajoule::meter
