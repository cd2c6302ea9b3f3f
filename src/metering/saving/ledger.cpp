#include "metering/saving/ledger.h"

#include <algorithm>
#include <cmath>

namespace parajoule::saving {
namespace {

Estimate relative(const Estimate& added, double total) {
  const double untouched = total - added.value;
  if (untouched <= 0) return {};
  return {added.value / untouched, added.low / untouched, added.high / untouched};
}

/// How far the lowest limit is below the highest, as a share of that.
double spread_of(const Window& window) {
  double lowest = INFINITY, highest = 0;
  for (const double limit : window.limits()) {
    lowest = std::min(lowest, limit);
    highest = std::max(highest, limit);
  }
  return highest > 0 ? 1 - lowest / highest : 0;
}

}  // namespace

double Ledger::book(const Round& round) {
  const auto count = double(std::ranges::count(round, true, &Window::lowered));
  double spent = 0, steps = 0, lowered = 0, cut_off_steps = 0, interrupted_steps = 0;
  for (const Window& window : round) {
    spent += window.spent(cost_);
    steps += window.steps();
    if (!window.lowered) continue;
    lowered += window.per_step(cost_) / count;
    cut_off_steps += window.nodes.front().cut_off / window.per_step(Cost::seconds);
    interrupted_steps += window.nodes.front().interrupted / window.per_step(Cost::seconds);
    // A GPU that waits in steps may have work in a pause, and delay it until its limit is lifted.
    if (cost_ == Cost::seconds) delays_ += window.nodes.front().interrupted * spread_of(window);
  }
  const auto found = std::ranges::find(round, false, &Window::lowered);
  const double reference = found == round.end() ? lowered / (1 + last_) : found->per_step(cost_);
  if (lowered <= 0 || reference <= 0) return 0;
  const double change = lowered / reference - 1;
  const double weight = std::pow((steps + cut_off_steps) * reference, 2);
  added_ += spent - steps * reference + cut_off_steps * (lowered - reference);
  interrupted_ += interrupted_steps * (lowered - reference);
  squared_weights_ += weight;
  fourth_weights_ += weight * weight;
  if (found == round.end()) {
    variance_ += 3 * recent_variance_ * weight;  // It repeats the error of the round before.
    return change;
  }
  const double square = std::pow(change - last_, 2) / 2;
  variance_ += square * weight;
  recent_variance_ += (square - recent_variance_) / std::min(++references_, 8);
  return last_ = change;
}

Estimate Ledger::added() const {
  if (fourth_weights_ == 0) return {};
  // Successive differences leave two thirds of the rounds' degrees of freedom. The factor is
  // Student's t, by the first terms of its series in 1 / freedom.
  const double freedom = 2.0 / 3 * squared_weights_ * squared_weights_ / fourth_weights_;
  const double factor = 1.96 + 2.37 / freedom + 2.82 / (freedom * freedom);
  const double half = factor * std::sqrt(variance_) + std::abs(interrupted_) / 2;
  const double value = added_ + interrupted_ / 2;
  return {value, value - half, value + half + delays_};
}

double Ledger::noise() const { return std::sqrt(recent_variance_); }

Ledger ledger_of(std::span<const Round> rounds, Cost cost) {
  Ledger ledger(cost);
  for (const Round& round : rounds) ledger.book(round);
  return ledger;
}

Estimate slowdown_of(std::span<const Round> rounds, double seconds) {
  return relative(ledger_of(rounds, Cost::seconds).added(), seconds);
}

Estimate saving_of(std::span<const Round> rounds, Cost cost, double joules) {
  const Estimate more = relative(ledger_of(rounds, cost).added(), joules);
  // A reference window finds the chip cooler than it would be, so it leaks less, and the saving
  // seems smaller. The allowance is 7 % of the fall in power.
  double seconds = 0;
  for (const Round& round : rounds)
    for (const Window& window : round) seconds += window.spent(Cost::seconds);
  const double fall = std::max(0.0, slowdown_of(rounds, seconds).value - more.value);
  return {-more.value, -more.high, -more.low + 0.07 * fall};
}

}  // namespace parajoule::saving
