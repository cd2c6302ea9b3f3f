#pragma once

// The score that a planned run must reach.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "analysis/run/scores.h"

namespace parajoule::plan {

struct Target {
  enum class Kind : std::uint8_t { loss, error, named };

  Kind kind = Kind::loss;
  double value = 0;
  std::string name = {};  ///< Only a named score has it.
  bool is_lower_better = true;

  /// Returns a number that is lower for better scores, and infinite for NaN.
  double rank_of(double score) const;
  bool is_met_by(double score) const { return rank_of(score) <= rank_of(value); }

  /// Returns the same score with another value.
  Target at(double other_value) const;

  /// Returns "a validation loss of 2.3" or "accuracy = 0.9".
  std::string text() const;

  /// Returns the series that this target is about, or null. Throws Error{usage} if several fit.
  const run::ScoreSeries* series_in(const run::Scores& scores) const;
};

/// Reads `NAME>=VALUE` or `NAME<=VALUE`. Throws Error{usage} that names the option.
Target named_target(std::string_view option, std::string_view text);

}  // namespace parajoule::plan
