#pragma once

// The records of a study's runs: what they took, and what they are of.

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "runs/study/remaining.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Of a run that is done: writes into its record which study, regime, point and repeat it is of,
/// and what the machine drew before it, unless that stands there; removes what only an unfinished
/// run needs. Repeats are runs that are equal to the seed: what differs is the machine's doing.
void tidy(const study::Study& study, const study::Run& run);

struct RunCost {
  base::Seconds time{0};
  std::map<std::string, base::Joules> energy = {};  ///< by label
};
RunCost cost_of(const std::filesystem::path& record);

/// What all runs that are still to come will take, and the label of its energy: the best one that
/// every run so far has; empty if there is none.
struct Left {
  study::Cost cost;
  std::string label;
};
struct Known {
  std::size_t configuration;
  std::optional<RunCost> cost;
  std::optional<base::Seconds> beside = {};  ///< what its command took longer
};
std::optional<Left> left(const std::vector<Known>& runs);

}  // namespace parajoule::cli
