#pragma once

// What a study will still take, by what its runs have taken.

#include <optional>
#include <vector>

#include "base/quantity.h"

namespace parajoule::study {

struct Cost {
  base::Seconds time{0};
  base::Joules energy{0};
};

/// A run of the study, in any order.
struct Spent {
  std::size_t configuration;
  std::optional<Cost> cost = {};  ///< none: it is still to be run
  /// Of its command's time what its record does not cover: to check, start and end.
  std::optional<base::Seconds> beside = {};
};

/// A run to come takes what its configuration took on average; one whose configuration has not been
/// run yet, what all did; and beside that the mean of what is known of starting. None before the
/// first run is done.
std::optional<Cost> remaining(const std::vector<Spent>& runs);

}  // namespace parajoule::study
