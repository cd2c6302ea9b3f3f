#include "metering/saving/verdict.h"

#include <algorithm>
#include <array>
#include <cmath>

namespace parajoule::saving {
namespace {

/// An undecided run is told how long it takes to show this saving, or the one that it seems to
/// have.
constexpr double smallest_sought_saving = 0.02;
constexpr double spare_precision =
    1.4;  // With an interval that much narrower, 80 % of runs show it.
constexpr double least_growth = 1.5;
/// The first round has the original limits, and later rounds are longer.
constexpr int rounds_for_references = 2 * least_references;

}  // namespace

const char* name_of(Verdict verdict) {
  constexpr std::array names{"saved", "does_not_pay", "lost", "undecided"};
  return names.at(std::size_t(verdict));
}

Verdict verdict_of(const Sums& sums, const std::optional<Estimate>& saved) {
  if (saved && is_proven(*saved)) return Verdict::saved;
  if (sums.has_given_up()) return Verdict::does_not_pay;
  return saved && saved->high < 0 ? Verdict::lost : Verdict::undecided;
}

std::optional<double> seconds_to_decide(const Sums& sums, const std::optional<Estimate>& saved) {
  if (sums.rounds == 0) return {};
  double growth = double(rounds_for_references) / double(sums.rounds);
  if (saved) {
    const double sought = std::max(saved->value, smallest_sought_saving);
    growth = std::pow(spare_precision * (saved->value - saved->low) / sought, 2);
  }
  return std::max(least_growth, growth) * sums.seconds;
}

}  // namespace parajoule::saving
