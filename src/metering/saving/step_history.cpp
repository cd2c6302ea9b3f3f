#include "metering/saving/step_history.h"

#include <algorithm>
#include <span>
#include <utility>

#include "metering/saving/cycle.h"

namespace parajoule::saving {
namespace {

/// A fit sees at least so many steps, periods and seconds, but of the seconds only so many steps.
constexpr std::size_t least_steps = 128, least_periods = 3, most_steps = 4096;
constexpr double least_seconds = 3 * longest_uneven_cycle_seconds;
constexpr std::size_t steps_per_new_one = 8;  // for another fit

std::size_t steps_for_fit(const StepHistory& history, std::size_t period) {
  const std::size_t recent =
      history.size() - history.first_after(history.last().end - least_seconds);
  return std::max({least_steps, least_periods * period, std::min(recent, most_steps)});
}

}  // namespace

void StepHistory::add(NodeStep step) {
  work_.push_back((work_.empty() ? 0 : work_.back()) + model_.work(step));
  steps_.push_back(std::move(step));
}

std::size_t StepHistory::first_after(double moment) const {
  return std::size_t(std::ranges::lower_bound(steps_, moment, {}, &NodeStep::end) - steps_.begin());
}

bool StepHistory::has_aged() const {
  const auto new_steps = std::int64_t(std::min(size(), most_steps) / steps_per_new_one);
  return size() > 1 && last().number > fitted_until_ + new_steps;
}

/// The first step has no beginning.
WorkModel StepHistory::refitted(std::size_t period) const {
  const std::size_t count = std::min(size() - 1, steps_for_fit(*this, period));
  return model_.refitted(std::span(steps_).last(count), period);
}

void StepHistory::adopt(WorkModel model) {
  model_ = std::move(model);
  fitted_until_ = last().number;
  work_.front() = 0;
  for (std::size_t i = 1; i < size(); ++i) work_[i] = work_[i - 1] + model_.work(steps_[i]);
}

void StepHistory::forget_before(double moment, std::size_t period) {
  if (steps_.empty()) return;
  const std::size_t kept = steps_for_fit(*this, period) + 1;
  const std::size_t old = std::min(first_after(moment), size() - std::min(size(), kept));
  if (old < kept / steps_per_new_one) return;  // Few are not worth moving the others.
  steps_.erase(steps_.begin(), steps_.begin() + std::ptrdiff_t(old));
  work_.erase(work_.begin(), work_.begin() + std::ptrdiff_t(old));
}

}  // namespace parajoule::saving
