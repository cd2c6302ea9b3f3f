#include "analysis/run/fold.h"

#include <algorithm>

namespace parajoule::run {

using base::Seconds;

StepTimes& StepTimes::operator+=(const StepTimes& other) {
  for (const auto time :
       {&StepTimes::whole, &StepTimes::waited, &StepTimes::data_wait, &StepTimes::compute,
        &StepTimes::between_steps, &StepTimes::evaluation, &StepTimes::checkpoint})
    this->*time += other.*time;
  return *this;
}

StepTimes StepTimes::operator*(double factor) const {
  return {whole * factor,         waited * factor,     data_wait * factor, compute * factor,
          between_steps * factor, evaluation * factor, checkpoint * factor};
}

/// A pause has put a rank behind, and the others have gone on, as they do in local steps.
bool WaitFold::has_pause_to_wait_for() const {
  const auto [ahead, behind] =
      std::ranges::minmax(ranks_, {}, [](const Delays& rank) { return rank.times.paused(); });
  const Seconds pause = behind.times.paused() - ahead.times.paused();
  return pause > Seconds(0) && behind.times.whole - ahead.times.whole > pause / 2;
}

void WaitFold::add(std::span<const StepTimes> step,
                   const std::function<void(std::size_t, Wait)>& take) {
  constexpr Seconds rounding{1e-9};
  const bool keeps_pauses = has_pause_to_wait_for();
  const Seconds longest = std::ranges::max(step, {}, &StepTimes::own).own();
  for (std::size_t i = 0; i < step.size(); ++i) {
    StepTimes& times = ranks_[i].times;
    if (!keeps_pauses) times.whole = times.evaluation = times.checkpoint = Seconds(0);
    times += step[i];
    ranks_[i].lead += longest - step[i].own();
  }
  const auto last = std::ranges::min_element(step, {}, &StepTimes::waited);
  const StepTimes late = ranks_[std::size_t(last - step.begin())].times;
  for (std::size_t i = 0; i < step.size(); ++i) {
    StepTimes& own = ranks_[i].times;
    Seconds& lead = ranks_[i].lead;
    const Seconds transfer = step[i].transfer.value_or(last->waited);
    Seconds left = step[i].waited - transfer;
    const auto charge = [&](Activity cause, Seconds most) {
      const Seconds time = std::min(most, left);
      if (!(time > rounding)) return Seconds(0);
      take(i, {cause, time});
      left -= time;
      return time;
    };
    const auto charge_lead = [&](Activity cause, Seconds most) {
      const Seconds time = charge(cause, pace_ == Pace::own ? std::min(most, lead) : most);
      lead -= time;
      return time;
    };
    own.evaluation += charge(Activity::wait_evaluation, late.evaluation - own.evaluation);
    own.checkpoint += charge(Activity::wait_checkpoint, late.checkpoint - own.checkpoint);
    own.data_wait += charge_lead(Activity::wait_data, late.data_wait - own.data_wait);
    own.between_steps +=
        charge_lead(Activity::wait_between_steps, late.between_steps - own.between_steps);
    charge_lead(Activity::wait_slow_rank, left);
    left += transfer;
    charge(Activity::wait_network, left);
  }
}

void PhaseFold::advance(Activity activity, std::string_view phase, Seconds until) {
  until = std::min(until, end_);
  if (!(until > now_)) return;
  sink_(activity, phase, {now_, until});
  now_ = until;
}

void PhaseFold::add(const store::Phase& phase) {
  constexpr Seconds rounding{1e-9};  // Simulated phases follow each other without a gap.
  if (phase.begin - now_ > rounding)
    advance(has_begun_ ? Activity::between_steps : Activity::start, {}, phase.begin);
  has_begun_ = true;
  const Activity activity = activity_of(phase.name);
  if (activity != Activity::wait_unknown || waits_.empty())
    return advance(activity, phase.name, phase.end);
  const Seconds end = std::max(now_, std::min(phase.end, end_));
  // The last cause also gets what rounding leaves over.
  for (; waits_.size() > 1 && now_ + waits_.front().time <= end; waits_.pop_front())
    advance(waits_.front().cause, phase.name, now_ + waits_.front().time);
  waits_.front().time -= end - now_;
  advance(waits_.front().cause, phase.name, end);
}

void PhaseFold::finish() {
  advance(has_begun_ ? Activity::end : Activity::between_steps, {}, end_);
}

}  // namespace parajoule::run
