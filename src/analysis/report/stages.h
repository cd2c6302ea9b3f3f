#pragma once

// Time, memory and energy of a pipeline's stages.

#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"

namespace parajoule::report {

/// Times are means over the stage's replicas, and energies are sums.
struct StageUse {
  std::string blocks, ranks;  ///< "3-5"
  base::Seconds forward{0}, backward{0}, bubble{0};
  std::optional<double> peak_bytes = {};  ///< of its largest rank
  bool metered = true;                    ///< The energy of all its ranks is known.
  base::Joules energy = {};               ///< of the whole run, with the bubble
  base::Joules bubble_energy = {};
};

struct RunStages {
  std::vector<StageUse> stages = {};
  std::string label = {};               ///< of the energies; empty without any
  std::vector<std::string> notes = {};  ///< how the numbers are attributed
  std::string bubble = {};              ///< a sentence on its energy, if that is known
};

}  // namespace parajoule::report
