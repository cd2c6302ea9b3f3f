#pragma once

// The rules that give a finding about cases its verdict. docs/study.md states them.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "analysis/tuning/tuning.h"

namespace parajoule::report {

/// A simulated run, as far as findings ask for it.
struct CaseRun {
  bool diverged = false, fits_memory = true;
  std::optional<double> seconds = {}, joules = {}, memory_bytes = {};
  std::vector<tuning::Validation> errors = {};
};

/// Gives the runs of the named case, one for each seed, or none unless all have ended.
using RunsOfCase = std::function<std::vector<CaseRun>(const std::string&, const study::Variation&)>;

enum class Verdict { agrees, direction_only, not_reproduced, undecided, no_result };
std::string verdict_text(Verdict verdict);

struct ClaimResult {
  Verdict verdict = Verdict::no_result;
  std::string figure = {};  ///< ours, in words
  std::string reason = {};
};

ClaimResult judge(const study::Claim& claim, const RunsOfCase& runs_of);

}  // namespace parajoule::report
