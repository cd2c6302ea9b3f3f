#pragma once

// `simulate --model --best`: the best layout of each kind.

#include <optional>
#include <vector>

#include "analysis/llm/prediction.h"

namespace parajoule::llm {

struct Ranking {
  std::vector<Prediction> rows = {};        ///< They fit, and the best is the first.
  std::optional<Prediction> smallest = {};  ///< in memory, if none fits
  std::int64_t layouts = 0;
};

enum class Goal : std::uint8_t { time, energy };

/// Tries every layout that agrees with the keys in `given`. Throws Error{usage} if there is none.
Ranking search(const Question& question, const Given& given, Goal goal);

}  // namespace parajoule::llm
