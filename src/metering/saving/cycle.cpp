#include "metering/saving/cycle.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>

namespace parajoule::saving {
namespace {

/// A cycle must remove this share of the squared differences between steps, and so much of them.
constexpr double cycle_gain = 0.6, least_cycle_gain = 0.005;
constexpr double kept_cycle_gain = 0.5;     // is enough for one that is known
constexpr double least_cycle_evidence = 6;  // the logarithm of a likelihood ratio
/// Until a cycle has come so often, its last two times may differ only by this share.
constexpr std::size_t sure_cycles = 4;
constexpr double most_cycle_difference = 0.1;
constexpr double least_unevenness = 0.22;  // An evaluation then takes an eighth of the time.

double variance_of(const std::vector<double>& values) {
  const double mean = std::reduce(values.begin(), values.end()) / double(values.size());
  double squares = 0;
  for (const double value : values) squares += (value - mean) * (value - mean);
  return squares / double(values.size());
}

/// The mean squared difference between values that are `lag` apart.
double variogram(const std::vector<double>& values, std::size_t lag) {
  const double sum = std::transform_reduce(
      values.begin() + std::ptrdiff_t(lag), values.end(), values.begin(), 0.0, std::plus(),
      [](double later, double earlier) { return (later - earlier) * (later - earlier); });
  return sum / double(values.size() - lag);
}

/// The lag at which the residuals repeat, or 1. `most` is at most half of their number.
std::size_t cycle_in(const std::vector<double>& residuals, std::size_t most) {
  if (2 * variance_of(residuals) < least_cycle_gain) return 1;
  std::vector<double> repeating(most + 1, INFINITY);
  double shorter_sum = 0;
  for (std::size_t lag = 1; lag <= most; ++lag) {
    const double own = variogram(residuals, lag);
    const double shorter = lag > 1 ? shorter_sum / double(lag - 1) : 0;
    shorter_sum += own;
    if (shorter - own < std::max(least_cycle_gain, cycle_gain * shorter)) continue;
    const double evidence = double(residuals.size() - lag) / 2 * std::log(shorter / (own + 1e-12));
    if (evidence > least_cycle_evidence + std::log(most)) repeating[lag] = own;
  }
  const auto best = std::size_t(std::ranges::min_element(repeating) - repeating.begin());
  // Multiples of a cycle repeat as well, and one of them is best by chance.
  for (std::size_t lag = 2; lag <= best; ++lag)
    if (best % lag == 0 && (1 - cycle_gain) * repeating[lag] < repeating[best] + least_cycle_gain)
      return lag;
  return 1;
}

std::size_t most_steps_in_cycle(std::span<const NodeStep> steps, double seconds) {
  std::size_t fitting = 0;
  for (std::size_t first = 0, last = 0; last < steps.size(); ++last) {
    while (steps[last].end - steps[first].end > seconds) ++first;
    fitting = std::max(fitting, last - first);
  }
  return std::min(steps.size() / 2, std::max(fitting, longest_cycle_steps));
}

/// The mean distance of the paces from their mean, as a share of that.
double unevenness_of(std::span<const double> residuals) {
  std::vector<double> paces;
  for (const double residual : residuals) paces.push_back(std::exp(residual));
  const double sum = std::accumulate(paces.begin(), paces.end(), 0.0);
  double distances = 0;
  for (const double pace : paces) distances += std::abs(pace - sum / double(paces.size()));
  return distances / sum;
}

/// Two pauses that happen to lie a cycle apart seldom last equally long.
bool repeats_alike(std::span<const double> residuals, std::size_t cycle) {
  const auto total = [](std::span<const double> steps) {
    return std::transform_reduce(steps.begin(), steps.end(), 0.0, std::plus(),
                                 [](double residual) { return std::exp(residual); });
  };
  return cycle <= longest_cycle_steps || residuals.size() >= sure_cycles * cycle ||
         std::abs(std::log(total(residuals.last(cycle)) /
                           total(residuals.last(2 * cycle).first(cycle)))) < most_cycle_difference;
}

std::size_t new_cycle_of(std::span<const NodeStep> steps, const std::vector<double>& residuals) {
  const std::size_t most = most_steps_in_cycle(steps, longest_cycle_seconds);
  if (most < 2) return 1;
  const bool is_uneven = unevenness_of(residuals) > least_unevenness;
  std::size_t cycle = cycle_in(
      residuals, is_uneven ? most_steps_in_cycle(steps, longest_uneven_cycle_seconds) : most);
  if (cycle > most && unevenness_of(std::span(residuals).last(cycle)) < least_unevenness)
    cycle = cycle_in(residuals, most);
  return repeats_alike(residuals, cycle) ? cycle : 1;
}

}  // namespace

std::size_t cycle_of(std::span<const NodeStep> steps, const std::vector<double>& residuals,
                     std::size_t known) {
  const std::size_t cycle = new_cycle_of(steps, residuals);
  if (cycle > 1 || known == 1 || residuals.size() < 2 * known) return cycle;
  // Each change of the cycle restarts the search, so one near a threshold must not come and go.
  const double any_two = 2 * variance_of(residuals), gain = any_two - variogram(residuals, known);
  return gain > std::max(least_cycle_gain / 2, kept_cycle_gain * any_two) ? known : 1;
}

}  // namespace parajoule::saving
