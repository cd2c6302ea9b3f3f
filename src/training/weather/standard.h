#pragma once

// Values of weather as models see them: (value - mean) / deviation, and 0 where masked.

#include <span>

#include "training/weather/series.h"

namespace parajoule::weather {

/// Values of one variable in its unit, which become standard. `mask` has one of each value, or
/// none if all count.
void standardise(const Variable& variable, std::span<const float> mask, std::span<float> values);

/// The same of a whole state (C,H,W).
void standardise(const Grid& grid, std::span<float> state);

}  // namespace parajoule::weather
