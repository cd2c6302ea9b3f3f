#pragma once

// For tests: the description of a source that is not there.

#include <string>
#include <utility>

#include "metering/energy/reading.h"

namespace parajoule::energy {

inline Description described(std::string device, Quantity quantity, Label label = Label::measured) {
  return {.device = std::move(device),
          .device_kind = "cpu",
          .quantity = quantity,
          .unit = quantity == Quantity::energy ? "joules" : "watts",
          .label = label,
          .covers = "made up"};
}

}  // namespace parajoule::energy
