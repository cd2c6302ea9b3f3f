#pragma once

// The times that values in a NetCDF file are of: those of a forecast are not the time it began.

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "training/weather/field.h"
#include "training/weather/netcdf_file.h"

namespace parajoule::weather {

/// Numbers of dimensions. A forecast may have two: when it began, and how far ahead it looks.
struct TimeAxes {
  int time = 0;
  std::optional<int> ahead = {};
  int along = 0;  ///< the one of the two that has the field's steps; of the other there is one
};

/// By the file's own times of validity (CF: standard_name "time"), else by adding up begin and
/// period of the forecast. Throws Error{input} for times that cannot be read.
std::vector<std::chrono::sys_seconds> valid_times(const NetcdfFile& file, const TimeAxes& axes,
                                                  const Untold& untold);

}  // namespace parajoule::weather
