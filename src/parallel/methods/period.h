#pragma once

#include <cstdint>
#include <numeric>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

/// The steps after which a method's communication repeats, in all of its regimes.
inline std::int64_t period_of(const Traits& traits, const base::Settings& settings) {
  return std::lcm(traits.round,
                  settings.entries().contains("period") ? settings.whole("period") : 1);
}

}  // namespace parajoule::methods
