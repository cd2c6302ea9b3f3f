#pragma once

// A field as it was, as it was forecast, and the difference, as three maps beside each other.

#include <string>
#include <vector>

namespace parajoule::report {

/// Values (rows, columns) from north to south and eastward; NaN where there is none, which stays
/// blank.
struct Maps {
  std::string unit = {};
  std::vector<double> latitudes = {};   ///< of the rows, degrees north
  std::vector<double> longitudes = {};  ///< of the columns, degrees east
  std::vector<float> truth = {};
  std::vector<float> forecast = {};
};

/// Of a picture that is so wide, for the maps to have the shape of what they show.
int height_of(const Maps& maps, int width);

/// What gnuplot is told to draw them, once it knows where to.
std::string commands_of(const Maps& maps);

}  // namespace parajoule::report
