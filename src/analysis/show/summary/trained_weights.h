#pragma once

// Where a run of the trainer has left its weights.

#include <string>
#include <vector>

#include "analysis/run/facts.h"

namespace parajoule::summary {

/// The newest checkpoint in the folder of the run, with the trained weights, the best ones
/// if they were kept, and how to read them; nothing if there is none on this machine.
std::vector<std::string> checkpoint_of(const run::RunFacts& run);

}  // namespace parajoule::summary
