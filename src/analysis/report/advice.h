#pragma once

// Which changes a page suggests: those that would surely save something worth the trouble.

#include <set>
#include <span>
#include <string>

#include "analysis/report/uses.h"

namespace parajoule::report {

inline constexpr double worth_telling = 0.05;  ///< of the energy

/// The uses without which the runs would take less, by more than 5 % of their energy. Tested over
/// the repeats of each configuration, or over the epochs of each run where repeats are too few; one
/// question for each use, at 5 % together by Holm. Of studies in which each use takes up to 5 %, at
/// most one in twenty gets any. A page that asks this of several `series` divides the 5 % among
/// them.
std::set<std::string> worth_changing(std::span<const RunUses> runs, int series = 1);

}  // namespace parajoule::report
