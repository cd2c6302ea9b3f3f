#include "metering/saving/slowdown_filter.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace parajoule::saving {
namespace {

// The constants were chosen with `bench_saving tuning`.
constexpr double depth_weight = 0.15, convexity = 3;  // as in the header's formula
/// The cost before any round, with its standard deviation.
constexpr double usual_cost = 0.25, cost_spread = 0.12;
/// Moves and outliers widen that to at most this, or half of the cost.
constexpr double widest_spread = 0.15;
constexpr double least_cost = 0.03, least_squeeze = 0.03;  // They bound divisors.
constexpr double cost_drift = 0.05;                        // in an hour
/// A move at depth d changes the slowdown by (least_bend + deep_bend d^2) times its length, more or
/// less than was expected.
constexpr double least_bend = 0.05, deep_bend = 3;
/// The fall in power for each unit of depth, with its standard deviation and its drift in a round.
constexpr double fall_per_depth = 0.6, fall_spread = 0.4, fall_drift = 0.001;
constexpr double meter_noise = 0.01;   // of a window's power
constexpr double least_noise = 0.001;  // of a round's slowdown
/// A surprise of more standard deviations adds up to so much to the cost's variance.
constexpr double most_surprise = 3, most_jump = 0.1;
constexpr double caution = 0.5;   // standard deviations of the cost that a move allows for
constexpr int noise_memory = 10;  // rounds
constexpr double sigmas_of_95_percent = 1.96, seconds_per_hour = 3600;

double square(double value) { return value * value; }

}  // namespace

void SlowdownFilter::ExtraNoise::add(double surprise, double expected_variance) {
  count = std::min(count + 1, noise_memory);
  variance += (square(surprise) - expected_variance - variance) / (count + 1);
  variance = std::max(0.0, variance);
}

SlowdownFilter::SlowdownFilter() { forget(); }

void SlowdownFilter::forget() {
  cost_ = usual_cost;
  cost_variance_ = square(cost_spread);
  covariance_ = 0;
  fall_variance_ = square(fall_spread * depth_);
}

double SlowdownFilter::squeeze() const {
  const double g = std::max(0.0, fall_) + depth_weight * depth_;
  return g + convexity * g * g;
}

void SlowdownFilter::follow_fall(const Round& round, double depth) {
  const double moved = depth - std::exchange(depth_, depth);
  fall_ = std::min(depth, fall_ + fall_per_depth * moved);
  fall_variance_ += square(fall_spread * moved) + square(fall_drift);
  const Comparison time = comparison_in(round, Cost::seconds),
                   gpus = comparison_in(round, Cost::gpus);
  if (gpus.reference <= 0 || gpus.lowered <= 0) return;
  const double fall = 1 - (gpus.lowered / time.lowered) / (gpus.reference / time.reference);
  const double surprise = fall - fall_, expected = fall_variance_ + square(meter_noise);
  power_noise_.add(surprise, expected);
  const double gain = fall_variance_ / (expected + power_noise_.variance);
  fall_ += gain * surprise;
  fall_variance_ *= 1 - gain;
}

void SlowdownFilter::follow_cost(const Round& round) {
  const auto [lowered, reference] = comparison_in(round, Cost::seconds);
  if (reference <= 0) return;
  const double squeeze = this->squeeze(),
               surprise = std::log(lowered / reference) - cost_ * squeeze;
  const double noise = square(noise_of(round)) + square(least_noise);
  const double expected = square(squeeze) * cost_variance_ + noise;
  // A single outlier moves the cost little, but lets the next round move it far.
  const double usual = expected + time_noise_.variance;
  const double total = std::max(usual, square(surprise / most_surprise));
  time_noise_.add(std::min(std::abs(surprise), most_surprise * std::sqrt(usual)), expected);
  const double gain = squeeze * cost_variance_ / total, added_gain = squeeze * covariance_ / total;
  cost_ += gain * surprise;
  added_ += added_gain * surprise;
  added_variance_ -= added_gain * squeeze * covariance_;
  covariance_ *= 1 - gain * squeeze;
  cost_variance_ *= 1 - gain * squeeze;
  if (total > usual) cost_variance_ += std::min(most_jump, square(surprise / squeeze) / 4);
}

void SlowdownFilter::add(const Round& round, const std::vector<double>& depths) {
  double seconds = 0;
  for (const Window& window : round)
    if (window.lowered) seconds += window.spent(Cost::seconds) + window.nodes.front().cut_off;
  if (seconds <= 0) return;
  depths_.resize(depths.size());
  double bend = 0;
  for (std::size_t gpu = 0; gpu < depths.size(); ++gpu) {
    const double deeper = std::max(depths[gpu], depths_[gpu]);
    bend = std::max(
        bend, (least_bend + deep_bend * square(deeper)) * std::abs(depths[gpu] - depths_[gpu]));
  }
  depths_ = depths;
  follow_fall(round, std::accumulate(depths.begin(), depths.end(), 0.0) / double(depths.size()));
  cost_variance_ += square(cost_drift) * seconds / seconds_per_hour +
                    square(bend / std::max(squeeze(), least_squeeze));
  const double widest = std::max(widest_spread, cost_ / 2);
  cost_variance_ = std::min(cost_variance_, square(widest));
  if (has_unequal_work(round)) seconds = 0;  // The ledger has bounded them.
  const double exposure = seconds * squeeze() / (1 + slowdown() / 2);
  added_ += exposure * cost_;
  added_variance_ += exposure * (2 * covariance_ + exposure * cost_variance_);
  covariance_ += exposure * cost_variance_;
  follow_cost(round);
}

double SlowdownFilter::extra_noise() const { return std::sqrt(time_noise_.variance); }

double SlowdownFilter::slowdown() const { return std::expm1(std::max(0.0, cost_) * squeeze()); }

Estimate SlowdownFilter::added() const {
  const double half = sigmas_of_95_percent * std::sqrt(std::max(0.0, added_variance_));
  return {added_, added_ - half, added_ + half};
}

double SlowdownFilter::cautious_cost() const {
  return std::max(least_cost, cost_ + caution * std::sqrt(cost_variance_));
}

double SlowdownFilter::cautious_slowdown() const { return std::expm1(cautious_cost() * squeeze()); }

double SlowdownFilter::depth_per_slowdown(double target) const {
  const double wanted = std::log1p(std::max(0.0, target)) / cautious_cost();
  // The square's secant has the slope of its middle.
  const auto slope = [](double squeeze) { return std::sqrt(1 + 4 * convexity * squeeze); };
  return 1 / (cautious_cost() * (slope(squeeze()) + slope(wanted)) / 2 * (1 + depth_weight));
}

}  // namespace parajoule::saving
