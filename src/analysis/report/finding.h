#pragma once

#include <string>

namespace parajoule::report {

/// A published claim: `method` has less of `quantity` than the method `than`.
struct Finding {
  std::string method;
  std::string quantity;  ///< time, memory or error
  std::string than;
  std::string published;  ///< the paper's figure
};

}  // namespace parajoule::report
