#pragma once

// Results and claims of others, which a page shows beside its own runs and keeps out of all fits.

#include <string>
#include <vector>

#include "analysis/show/report/terms.h"

namespace parajoule::report {

struct Published {
  std::string source;
  std::string note = {};
  std::vector<Point> points = {};  ///< grouped
};

/// A published claim: `method` has less of `quantity` than the method `than`.
struct Finding {
  std::string method;
  std::string quantity;  ///< time, memory or error
  std::string than;
  std::string published;  ///< the paper's figure
};

}  // namespace parajoule::report
