#pragma once

// The largest part of a PyTorch program's training loop that trains nothing, and what would help.

#include <optional>
#include <string>
#include <vector>

#include "metering/measure/training.h"

namespace parajoule::summary {

/// The phases of a training as people read them, with the waiting divided by its cause.
std::vector<measure::PhaseUse> rows_of(const measure::Training& training);

struct Waste {
  std::string name;    ///< that of its row
  double share;        ///< of the time from the first batch to the last phase
  std::string advice;  ///< empty if nothing is known to help
};

inline constexpr double least_waste = 0.05;

/// None if all are below `least_waste`.
std::optional<Waste> largest_waste(const measure::Training& training);

}  // namespace parajoule::summary
