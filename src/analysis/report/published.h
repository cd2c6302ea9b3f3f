#pragma once

// Results of others, which a page shows beside its own runs and keeps out of all fits.

#include <string>
#include <vector>

#include "analysis/report/point.h"

namespace parajoule::report {

struct Published {
  std::string source;
  std::string note = {};
  std::vector<Point> points = {};  ///< grouped
};

}  // namespace parajoule::report
