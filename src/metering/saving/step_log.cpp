#include "metering/saving/step_log.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace parajoule::saving {
namespace {

/// A step holds a pause if it is longer than the longest ordinary one by this factor and margin.
constexpr double pause_factor = 1.25, pause_margin = 0.5;
/// So does one with a rare wait for data of this share and margin, as at the start of an epoch.
constexpr double rare_wait_share = 0.05, rare_wait_margin = 0.25;
constexpr double telling_jitter = 0.5;   // seconds by which the delay of a step's line varies
constexpr double settling_share = 0.25;  // of the shortest window

/// Windows grow until their time has this relative error, but not beyond so many seconds and a
/// share of the training so far, so that the search and the proof get enough of them.
constexpr double wanted_noise = 0.03, longest_window = 120, longest_share = 1.0 / 40;
constexpr double burst_noise = 0.2;  // the scatter of a wait's end, as a share of the wait
constexpr double most_overrun = 3;   // of a window's planned seconds, if steps become far longer
/// After so many windows' time under limits without any window, they stay lifted until one would
/// fit.
constexpr double most_unmeasured_windows = 6;
/// Pauses lead to a new fit only after such a fraction of the history, which bounds their cost.
constexpr std::size_t steps_per_refit = 32;

}  // namespace

bool StepLog::pauses(double now) {
  while (std::optional<NodeStep> step = ranks_.next(period_ == 1)) take(*std::move(step), now);
  steps_.forget_before(is_planned_ ? begin_ : now, period_);
  if (!is_planned_ && steps_.has_aged()) adopt(steps_.refitted(period_));
  drains_ &= loader_.holds_batches();
  const bool is_overdue = now > heard_ + pause_from(steps_.model().longest_step()) + telling_jitter;
  const bool pauses = steps_.size() < 2 || is_overdue || drains_ || now < resumes_at_;
  if (is_planned_ && pauses && !paused_) interrupt(steps_.size() - 1, now, 0);
  if (pauses || paused_) begin_ = now;
  return paused_ = pauses;
}

void StepLog::take(NodeStep step, double now) {
  if (steps_.size() == 0) began_ = step.end;
  heard_ = now;
  step.switches = switches_;
  if (loader_.empties_in(step)) settled_ = std::max(settled_, step.end);
  step.can_end_window = !loader_.is_within_burst();
  steps_.add(std::move(step));
  if (is_planned_ && steps_.size() > 1 && last_step_holds_pause()) leave_out_last_step();
}

void StepLog::adopt(WorkModel model) {
  seconds_per_work_ = model.seconds_per_work();
  depths_.fitted = depths_.now;
  steps_.adopt(std::move(model));
}

/// A cycle far below a window's length changes no comparison.
std::size_t StepLog::long_cycle(const WorkModel& model) const {
  return model.cycle_seconds() > settling_share * window_ ? model.cycle() : 1;
}

/// A step must never be left out because the limits have slowed it, or because it waits as usual.
double StepLog::pause_from(double longest_step) const {
  const double slowed = (1 - worst_loss(depths_.fitted)) / (1 - worst_loss(depths_.now));
  const double longest = std::max(1.0, slowed) * longest_step + 2 * loader_.longest_wait();
  return pause_factor * std::max(longest, ranks_.slowest_pace()) + pause_margin;
}

bool StepLog::last_step_holds_pause() const {
  const NodeStep& step = steps_.last();
  if (step.seconds > pause_from(steps_.model().longest_step(step.size))) return true;
  if (loader_.burst().steps == 0 &&
      step.data_wait > rare_wait_margin + rare_wait_share * step.seconds)
    return true;
  // An interlude that comes in every cycle is a part of the work.
  const std::size_t place = steps_.size() - 1;
  return step.seconds > pause_factor * (step.seconds - step.interlude) + pause_margin &&
         steps_[place - std::min(steps_.model().cycle(), place)].interlude == 0;
}

void StepLog::leave_out_last_step() {
  const NodeStep& step = steps_.last();
  // The step's own work is like that of the others, and only the rest is unknown.
  const double own = std::min(step.seconds, steps_.model().work(step) * seconds_per_work_);
  if (step.end > begin_) interrupt(steps_.size() - 2, step.end, own);
  loader_.may_be_full(step.end);
  drains_ = true;
  const double window = planned_seconds() + steps_.model().cycle_seconds();
  const bool is_stuck =
      unmeasured_.cut_off + unmeasured_.interrupted > most_unmeasured_windows * window;
  if (is_stuck) resumes_at_ = step.end + window;
  const auto refit_steps = std::int64_t(steps_.size() / steps_per_refit);
  if (step.number < refitted_at_ + refit_steps) return;
  refitted_at_ = step.number;
  // Only a new cycle, or the lack of any window, is worth another model within a round.
  WorkModel model = steps_.refitted(period_);
  if (!is_stuck && long_cycle(model) == long_cycle(steps_.model())) return;
  adopt(std::move(model));
  depths_.fitted = 0;  // Its long steps were pauses, at the original limits.
}

/// The steps up to the last one become a short window, as far as they are whole cycles.
void StepLog::interrupt(std::size_t last_step, double until, double ordinary_seconds) {
  const std::size_t settled = first_settled(), cycle = steps_.model().cycle();
  if (!piece_ && !loader_.holds_batches() && settled < last_step) {
    std::size_t last = last_step - (last_step - settled) % cycle;
    while (last > settled && !steps_[last].can_end_window) last -= cycle;
    if (steps_[last].end > steps_[settled].end) piece_ = window_until(last);
  }
  const double last_end = steps_[last_step].end;
  const double pause = last_end < begin_ ? begin_ : last_end + ordinary_seconds;
  add_unmeasured({.cut_off = pause - begin_, .interrupted = std::max(0.0, until - pause)});
  begin_ = until;
}

/// The piece before a pause had the same limits as its beginning; the next window may not.
void StepLog::add_unmeasured(Unmeasured seconds) {
  (piece_ ? piece_->cut_off : unmeasured_.cut_off) += seconds.cut_off;
  (piece_ ? piece_->interrupted : unmeasured_.interrupted) += seconds.interrupted;
}

void StepLog::followed(double now) {
  if (!is_planned_) return;
  if (paused_)
    add_unmeasured({.interrupted = now - std::exchange(begin_, now)});
  else
    switch_limits(now);
}

void StepLog::switch_limits(double now) {
  has_switched_ = true;
  ++switches_;
  settled_ = now + settling_share * window_;
}

void StepLog::plan(const WindowPlan& plan, double now) {
  pauses(now);
  if (!std::exchange(is_planned_, true)) begin_ = now;
  if (plan.begins_round && steps_.has_aged() && !piece_) adopt(steps_.refitted(period_));
  const bool was_lowered = std::exchange(is_lowered_, plan.depth > 0);
  if (is_lowered_) depths_.now = plan.depth;
  if (!plan.follows_switch) return;
  if (const auto piece = std::exchange(piece_, {}))  // It had other limits.
    add_unmeasured({piece->cut_off + piece->end - piece->begin, piece->interrupted});
  switch_limits(now);
  if (was_lowered && !is_lowered_) loader_.may_be_full(now);
}

/// The place of the step at whose end the next window's settled part begins.
std::size_t StepLog::first_settled() const {
  const std::size_t begin = steps_.first_after(begin_);
  std::size_t settled = std::max(begin, steps_.first_after(settled_));
  // The wait at the end of a local method's period depends on the limits in all of it.
  if (has_switched_) settled = begin + (settled - begin + 2 * (period_ - 1)) / period_ * period_;
  while (settled < steps_.size() && !steps_[settled].can_end_window) ++settled;
  return settled;
}

double StepLog::planned_seconds() const {
  const WorkModel& model = steps_.model();
  const double quiet = std::max(model.cycle_seconds() * std::pow(model.noise() / wanted_noise, 2),
                                burst_noise * loader_.burst().wait / wanted_noise);
  return std::max(window_, std::min({quiet, longest_window, longest_share * (begin_ - began_)}));
}

/// A window ends by its work. Ending it by the clock would favour long steps.
std::optional<NodeWindow> StepLog::cut() {
  if (piece_) return std::exchange(piece_, {});
  const std::size_t settled = first_settled(), cycle = steps_.model().cycle();
  if (paused_ || loader_.holds_batches() || settled + cycle >= steps_.size()) return {};
  const double planned = planned_seconds();
  const auto seconds = [&](std::size_t last) { return steps_[last].end - steps_[settled].end; };
  const auto is_enough = [&](std::size_t last) {
    return seconds(last) > most_overrun * planned ||
           (seconds(last) > 0 && steps_.work(settled, last) * seconds_per_work_ >= planned);
  };
  if (!is_enough(steps_.size() - 1)) return {};
  for (std::size_t last = settled + cycle; last < steps_.size(); last += cycle)
    if (is_enough(last) &&
        (steps_[last].can_end_window || seconds(last) > planned + longest_window)) {
      NodeWindow window = window_until(last);
      window.filled = 1;
      return window;
    }
  return {};
}

NodeWindow StepLog::window_until(std::size_t last_step) {
  const std::size_t first = steps_.first_after(begin_), first_counted = first_settled();
  const NodeStep &begin = steps_[first], &settled = steps_[first_counted], &end = steps_[last_step];
  const WorkModel& model = steps_.model();
  const double count = double(last_step - first_counted), seconds = end.end - settled.end;
  NodeWindow window{.begin = begin.end,
                    .settled = settled.end,
                    .end = end.end,
                    .steps = end.steps - begin.steps,
                    .settled_steps = end.steps - settled.steps,
                    .cut_off = unmeasured_.cut_off + begin.end - begin_,
                    .interrupted = unmeasured_.interrupted,
                    .cycle = long_cycle(model),
                    .burst = std::size_t(loader_.burst().steps),
                    .noise = std::hypot(model.noise() * std::sqrt(double(model.cycle()) / count),
                                        burst_noise * loader_.burst().wait / seconds),
                    .filled = std::min(1.0, seconds / planned_seconds())};
  // Ranks that are not coupled take other numbers of steps than the first one.
  window.work = steps_.work(first, last_step) * window.steps / double(last_step - first);
  window.settled_work = steps_.work(first_counted, last_step) * window.settled_steps / count;
  for (std::size_t rank = 0; rank < settled.waited.size(); ++rank)
    window.waits.push_back((end.waited[rank] - settled.waited[rank]) / seconds);
  for (std::size_t i = first_counted + 1; i <= last_step; ++i)
    window.data_wait += steps_[i].data_wait / seconds;
  seconds_per_work_ = seconds / steps_.work(first_counted, last_step);
  begin_ = end.end;
  has_switched_ = false;
  unmeasured_ = {};
  return window;
}

}  // namespace parajoule::saving
