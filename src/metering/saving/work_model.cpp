#include "metering/saving/work_model.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "metering/saving/cycle.h"

namespace parajoule::saving {
namespace {

constexpr double shortest_step = 1e-6;    // seconds; its logarithm must exist
constexpr double sigma_per_mad = 1.4826;  // of a normal distribution
/// A step or cycle that is slower than the median by both of these holds a pause.
constexpr double outlier_sigmas = 5, outlier_log_ratio = 0.2;
constexpr std::size_t least_differences = 2;
constexpr std::size_t steps_for_bend = 30;
constexpr double slope_damping = 0.003;  // keeps the slope small while sizes hardly differ
constexpr double steepest_slope = 2;     // that of attention
constexpr double reach = 0.7;  // Sizes count as at most twice or half those that were fitted.
constexpr std::size_t cycles_for_factors = 9;

double median_of(std::vector<double> values) {
  if (values.empty()) return 0;
  const auto middle = values.begin() + std::ssize(values) / 2;
  std::ranges::nth_element(values, middle);
  return values.size() % 2 == 1 ? *middle
                                : (*middle + *std::max_element(values.begin(), middle)) / 2;
}

/// The standard deviation, by the median distance from the median.
double spread_of(std::vector<double> values) {
  const double median = median_of(values);
  for (double& value : values) value = std::abs(value - median);
  return sigma_per_mad * median_of(std::move(values));
}

double highest_ordinary(const std::vector<double>& residuals) {
  return median_of(residuals) + std::max(outlier_log_ratio, outlier_sigmas * spread_of(residuals));
}

/// Each value stands for equally many of the steps. Successive differences keep drift out of the
/// scatter, and their median keeps out pauses. Those across a change of limits count only if there
/// are too few others.
double scatter_of(const std::vector<double>& values, std::span<const NodeStep> steps) {
  const std::size_t each = steps.size() / std::max<std::size_t>(1, values.size());
  std::vector<double> all, unswitched;
  for (std::size_t i = 1; i < values.size(); ++i) {
    all.push_back(std::abs(values[i] - values[i - 1]));
    if (steps[(i - 1) * each].switches == steps[(i + 1) * each - 1].switches)
      unswitched.push_back(all.back());
  }
  // The scatter of a long cycle's single steps says more than a few such differences.
  const bool takes_all = unswitched.size() < least_differences && each <= longest_cycle_steps;
  return sigma_per_mad * median_of(takes_all ? all : unswitched) / std::sqrt(2);
}

/// What differs between neighbouring steps averages out in a cycle. What they share may not.
double noise_of_cycle(const std::vector<double>& residuals, std::span<const NodeStep> steps,
                      std::size_t cycle) {
  const double own = std::pow(scatter_of(residuals, steps), 2);
  const double shared = cycle > longest_cycle_steps ? std::pow(spread_of(residuals), 2) - own : 0;
  return std::sqrt(own / double(cycle) + std::max(0.0, shared));
}

}  // namespace

double WorkModel::SizeCurve::log_work(double size) const {
  if (size <= 0) return 0;
  const double x = std::clamp(std::log(size) - centre, lowest - reach, highest + reach);
  const double within = std::clamp(x, lowest, highest);
  return slope * x + bend * within * within;
}

double WorkModel::work(const NodeStep& step) const {
  return scale_ * std::exp(curve_.log_work(step.size)) *
         factors_[std::size_t(step.number) % cycle()];
}

std::vector<double> WorkModel::residuals(std::span<const NodeStep> steps) const {
  std::vector<double> found;
  for (const NodeStep& step : steps)
    found.push_back(std::log(std::max(step.busy_seconds(), shortest_step) / work(step)));
  return found;
}

/// Least squares over the steps that the model so far finds ordinary.
void WorkModel::fit_curve(std::span<const NodeStep> steps) {
  const std::vector<double> left = residuals(steps);
  const double highest = highest_ordinary(left), lowest = 2 * median_of(left) - highest;
  std::vector<double> xs, ys;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (steps[i].size <= 0 || left[i] > highest || left[i] < lowest) continue;
    xs.push_back(std::log(steps[i].size));
    ys.push_back(left[i] + curve_.log_work(steps[i].size));
  }
  curve_ = {};
  if (xs.empty()) return;
  const auto count = double(xs.size());
  curve_.centre = std::accumulate(xs.begin(), xs.end(), 0.0) / count;
  double x2 = 0, x3 = 0, x4 = 0, y = 0, xy = 0, x2y = 0;
  for (std::size_t i = 0; i < xs.size(); ++i) {
    const double x = xs[i] - curve_.centre;
    curve_.lowest = std::min(curve_.lowest, x);
    curve_.highest = std::max(curve_.highest, x);
    x2 += x * x;
    x3 += x * x * x;
    x4 += x * x * x * x;
    y += ys[i];
    xy += x * ys[i];
    x2y += x * x * ys[i];
  }
  const double damped = x2 + slope_damping;
  if (xs.size() >= steps_for_bend)
    curve_.bend = (x2y - x2 * y / count - x3 * xy / damped) /
                  (x4 - x2 * x2 / count - x3 * x3 / damped + slope_damping);
  curve_.slope = std::clamp((xy - curve_.bend * x3) / damped, 0.0, steepest_slope);
}

/// Only the last cycles count, because a restart or a short batch may shift the cycle.
void WorkModel::fit_factors(std::span<const NodeStep> steps, std::size_t cycle) {
  std::vector<std::vector<double>> places(cycle);
  for (const NodeStep& step : steps.last(std::min(steps.size(), cycles_for_factors * cycle)))
    places[std::size_t(step.number) % cycle].push_back(step.busy_seconds() /
                                                       std::exp(curve_.log_work(step.size)));
  factors_.clear();
  for (const std::vector<double>& place : places)
    factors_.push_back(std::max(shortest_step, median_of(place)));
  const double mean = std::accumulate(factors_.begin(), factors_.end(), 0.0) / double(cycle);
  for (double& factor : factors_) factor /= mean;
}

double WorkModel::longest_step(double size) const {
  return slowest_pace_ * std::exp(curve_.log_work(size));
}

void WorkModel::describe(std::span<const NodeStep> steps) {
  struct Cycle {
    double seconds = 0, work = 0, longest = 0, slowest_pace = 0;

    void add(const Cycle& other) {
      *this = {seconds + other.seconds, work + other.work, std::max(longest, other.longest),
               std::max(slowest_pace, other.slowest_pace)};
    }
  };
  std::vector<Cycle> cycles(steps.size() / cycle());
  steps = steps.last(cycles.size() * cycle());
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const double seconds = steps[i].busy_seconds();
    cycles[i / cycle()].add(
        {seconds, work(steps[i]), seconds, seconds / std::exp(curve_.log_work(steps[i].size))});
  }
  std::vector<double> paces;
  for (const Cycle& each : cycles)
    paces.push_back(std::log(std::max(each.seconds, shortest_step) / each.work));
  noise_ = std::max(scatter_of(paces, steps), noise_of_cycle(residuals(steps), steps, cycle()));
  const double highest = highest_ordinary(paces);
  Cycle sum;
  double count = 0;
  for (std::size_t i = 0; i < cycles.size(); ++i) {
    if (paces[i] > highest) continue;
    sum.add(cycles[i]);
    ++count;
  }
  if (count == 0) return;
  longest_step_ = sum.longest;
  slowest_pace_ = sum.slowest_pace;
  cycle_seconds_ = sum.seconds / count;
  seconds_per_work_ = sum.seconds / sum.work;
}

WorkModel WorkModel::refitted(std::span<const NodeStep> steps, std::size_t period) const {
  if (steps.size() < period) return *this;
  WorkModel model;
  // The first fit shows which steps are long for their size, and which for another reason.
  model.fit_curve(steps);
  model.fit_curve(steps);
  const std::size_t cycle =
      period > 1 ? period : cycle_of(steps, model.residuals(steps), this->cycle());
  model.fit_factors(steps, cycle);
  if (cycle > 1) {
    model.fit_curve(steps);
    model.fit_factors(steps, cycle);
  }
  double before = 0, after = 0;
  for (const NodeStep& step : steps) {
    before += scale_ * std::exp(curve_.log_work(step.size));
    after += std::exp(model.curve_.log_work(step.size));
  }
  model.scale_ = before / after;
  model.describe(steps);
  return model;
}

}  // namespace parajoule::saving
