#include "metering/saving/step_log.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace parajoule::saving {

bool StepLog::add(int rank, double end, double waited) {
  Steps& steps = ranks_[rank];
  if (!steps.empty() && end < steps.back().end) return false;
  steps.push_back({end, waited + (steps.empty() ? 0 : steps.back().waited)});
  forget_old(steps);
  return true;
}

/// Steps pile up while no window is cut, as when another rank is silent.
void StepLog::forget_old(Steps& steps) {
  constexpr std::size_t spare = 1 << 14;
  if (steps.size() < spare + 4 * remembered()) return;
  const auto middle = steps.begin() + std::ssize(steps) / 2;
  if (steps.back().end - middle->end < 4 * window_) return;
  if (length_ > 0 && begin_ < middle->end) skip_pause(middle->end, middle->end);
  steps.erase(steps.begin(), middle);
}

std::size_t StepLog::size() const {
  std::size_t sum = 0;
  for (const auto& [rank, steps] : ranks_) sum += steps.size();
  return sum;
}

bool StepLog::has_begun(std::size_t ranks) const {
  return ranks > 0 && ranks_.size() == ranks && std::ranges::all_of(ranks_, [&](const auto& rank) {
           const Steps& steps = rank.second;
           return steps.size() > 2 + period_ && steps.back().end - steps[1].end >= window_;
         });
}

std::size_t StepLog::nearest(const Steps& steps, double moment) {
  auto step = std::ranges::lower_bound(steps, moment, {}, &Step::end);
  if (step == steps.end() || (step != steps.begin() && moment - step[-1].end < step->end - moment))
    --step;
  return std::size_t(step - steps.begin());
}

/// A long step that has come twice lately is a part of the work, like the last step of a period.
bool StepLog::is_overdue(const Steps& steps, double now) const {
  constexpr double told_within = 1;  // seconds; a rank may also hold back its last step
  const double silent = now - steps.back().end - told_within;
  if (silent <= 0) return false;
  int as_long = 0;
  for (std::size_t i = steps.size() - std::min(steps.size() - 1, remembered()); i < steps.size();
       ++i)
    as_long += int(4 * (steps[i].end - steps[i - 1].end) > silent);
  return as_long < 2;
}

/// A pause that is too short to be overdue shows afterwards, as a step far longer than any recent
/// one.
bool StepLog::holds_pause(const Steps& steps, std::size_t step) const {
  const double usual_below = (steps[step].end - steps[step - 1].end - 0.5) / 1.25;
  for (std::size_t i = step - 1; i > 0 && i + remembered() >= step; --i)
    if (steps[i].end - steps[i - 1].end > usual_below) return false;
  return true;
}

bool StepLog::is_overdue(double now) const {
  return std::ranges::any_of(ranks_,
                             [&](const auto& rank) { return is_overdue(rank.second, now); });
}

void StepLog::skip_pause(double last_step, double end) {
  const double pause = std::max(begin_, last_step);
  cut_off_ += pause - std::exchange(begin_, end);
  interrupted_ += end - pause;
}

void StepLog::discard(const NodeWindow& window) {
  cut_off_ += window.cut_off + window.end - window.begin;
  interrupted_ += window.interrupted;
}

bool StepLog::pauses(double now) {
  const bool overdue = is_overdue(now);
  if (overdue && !paused_) skip_pause(ranks_.begin()->second.back().end, now);
  if (overdue || paused_) begin_ = now;
  return paused_ = overdue;
}

void StepLog::lifted(double now) { interrupted_ += now - std::exchange(begin_, now); }

void StepLog::switched(double now) {
  switched_ = now;
  if (length_ > 0) return;
  begin_ = now;
  choose_length();
}

/// A window's length is fixed before it begins. Ending it by the clock would favour long steps.
void StepLog::choose_length() {
  const Steps& steps = ranks_.begin()->second;
  const std::size_t first = std::min(nearest(steps, steps.back().end - window_), steps.size() - 2);
  const double step = (steps.back().end - steps[first].end) / double(steps.size() - 1 - first);
  const auto fitting = std::size_t(std::ceil(window_ / std::max(step, 1e-6)));
  length_ = (std::max(fitting, length_ / 2) + period_ - 1) / period_ * period_;
}

std::optional<NodeWindow> StepLog::cut() {
  const Steps& first = ranks_.begin()->second;
  const auto after = [&](double moment) {
    return std::size_t(std::ranges::lower_bound(first, moment, {}, &Step::end) - first.begin());
  };
  const std::size_t begin = after(begin_);
  std::size_t settled = switched_ ? std::max(begin, after(*switched_ + window_ / 4)) : begin;
  // The wait at the end of a period depends on the limits in all of it.
  if (switched_) settled = begin + (settled - begin + 2 * (period_ - 1)) / period_ * period_;
  if (paused_ || settled + period_ >= first.size()) return {};
  // Steps that have become far longer must not keep a window, and its limits, for minutes.
  if (first.back().end - first[settled].end > 3 * window_)
    length_ = std::min(length_, (first.size() - 1 - settled) / period_ * period_);
  if (settled + length_ >= first.size()) return {};
  for (std::size_t i = begin + 1; i <= settled + length_; ++i)
    if (holds_pause(first, i)) {
      skip_pause(first[i - 1].end, first[i].end);
      return {};
    }
  NodeWindow window{.begin = first[begin].end,
                    .settled = first[settled].end,
                    .end = first[settled + length_].end};
  const double seconds = window.end - window.settled, ranks = double(ranks_.size());
  // Coupled ranks end a step at about the same time. Within a period they drift apart.
  const double earlier = period_ > 1 ? 0 : seconds / double(2 * length_);
  for (const auto& [rank, steps] : ranks_) {
    if (steps.back().end < window.end - earlier) return {};
    const std::size_t from = nearest(steps, window.settled), to = nearest(steps, window.end);
    window.steps += double(to - nearest(steps, window.begin)) / ranks;
    window.settled_steps += double(to - from) / ranks;
    window.waits.push_back((steps[to].waited - steps[from].waited) / seconds);
  }
  window.cut_off = std::exchange(cut_off_, 0);
  window.interrupted = std::exchange(interrupted_, 0);
  begin_ = window.end;
  switched_.reset();
  choose_length();
  for (auto& [rank, steps] : ranks_)
    if (const std::size_t used = nearest(steps, begin_); used > remembered())
      steps.erase(steps.begin(), steps.begin() + std::ptrdiff_t(used - remembered()));
  return window;
}

}  // namespace parajoule::saving
