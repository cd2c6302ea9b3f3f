#pragma once

// The columns that `nvidia-smi --query-gpu` writes, as `nvidia-smi --help-query-gpu` lists them.

#include <string_view>

#include "base/text.h"
#include "metering/store/rows.h"

namespace parajoule::importers {

/// What a column tells, if it is one of those we keep.
struct Role {
  std::string_view column;
  store::Quantity quantity;
  std::string_view unit;    ///< of ours
  std::string_view theirs;  ///< behind the numbers
  double factor;
};
inline constexpr Role roles[] = {
    {"power.draw", store::Quantity::power, "watts", "W", 1},
    {"power.draw.average", store::Quantity::power, "watts", "W", 1},
    {"power.draw.instant", store::Quantity::power, "watts", "W", 1},
    {"temperature.gpu", store::Quantity::temperature, "celsius", "", 1},
    {"utilization.gpu", store::Quantity::utilisation, "fraction", "%", 0.01},
    {"memory.used", store::Quantity::memory, "bytes", "MiB", 1024.0 * 1024},
    {"clocks.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
    {"clocks.current.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
};

/// `power.draw` of `power.draw [W]`.
inline std::string_view without_unit(std::string_view cell) {
  const std::size_t unit = cell.find(" [");
  return base::trimmed(cell.substr(0, unit));
}

inline bool says_nothing(std::string_view cell) {
  return cell.starts_with('[') || cell == "N/A" || cell.empty();
}

}  // namespace parajoule::importers
