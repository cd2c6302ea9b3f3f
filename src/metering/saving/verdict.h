#pragma once

// What the rounds of a run have shown about its energy.

#include <cstdint>
#include <optional>

#include "metering/saving/ledger.h"

namespace parajoule::saving {

enum class Verdict : std::uint8_t {
  saved,
  does_not_pay,  ///< The search has tried lower limits until that was certain.
  lost,          ///< The run took more energy, but the search has not ended.
  undecided,
};

/// As it is written here.
const char* name_of(Verdict verdict);

/// `saved` is none with too few reference windows.
Verdict verdict_of(const Sums& sums, const std::optional<Estimate>& saved);

/// The seconds of training that an undecided run would probably need in all; none without a window.
std::optional<double> seconds_to_decide(const Sums& sums, const std::optional<Estimate>& saved);

}  // namespace parajoule::saving
