#include "analysis/run/block_waits.h"

#include <algorithm>
#include <numeric>

namespace parajoule::run {

using base::Seconds;

BlockWaitFold::BlockWaitFold(std::span<const store::ProcessSums* const> ranks, WaitFold::Pace pace)
    : pace_(pace), waited_before_(1, std::vector<TimeByCause>(ranks.size())) {
  const auto size = [](const store::ProcessSums* sums) { return sums->sample.size(); };
  const std::size_t together = size(std::ranges::min(ranks, {}, size));
  WaitFold fold(ranks.size(), pace);
  std::vector<StepTimes> times(ranks.size());
  for (std::size_t number = 1; number < together; ++number) {
    bool is_usual = true;
    for (std::size_t i = 0; i < ranks.size(); ++i) {
      const store::SampledStep& step = ranks[i]->sample[number];
      is_usual &= step.paused <= step.whole / 10 && step.whole <= ranks[i]->stall_threshold();
      times[i] = {.whole = step.whole - step.paused,
                  .waited = step.waited,
                  .data_wait = step.data_wait,
                  .between_steps = step.between_steps};
    }
    if (!is_usual) continue;
    places_.push_back(ranks.front()->sample[number].place);
    waited_before_.push_back(waited_before_.back());
    fold.add(times, [&](std::size_t rank, Wait wait) {
      const auto cause = std::size_t(std::ranges::find(causes, wait.cause) - causes.begin());
      waited_before_.back()[rank].at(cause) += wait.time;
    });
  }
}

void BlockWaitFold::add(std::span<const StepTimes> block, std::int64_t steps,
                        const std::function<void(std::size_t, Wait)>& take) {
  constexpr std::ptrdiff_t around = 32;  // sampled steps on each side
  constexpr double scatter = 1.5;
  const auto sampled_before = [&](std::int64_t place, std::ptrdiff_t more) {
    const auto count = std::ranges::lower_bound(places_, place) - places_.begin();
    return std::size_t(std::clamp<std::ptrdiff_t>(count + more, 0, std::ssize(places_)));
  };
  const std::size_t first = sampled_before(done_, -around);
  const std::size_t last = sampled_before(done_ += steps, around);
  const Seconds evaluation = std::ranges::max(block, {}, &StepTimes::evaluation).evaluation;
  const Seconds checkpoint = std::ranges::max(block, {}, &StepTimes::checkpoint).checkpoint;
  std::vector<StepTimes> excess(block.begin(), block.end());
  for (std::size_t i = 0; i < block.size(); ++i) {
    StepTimes& left = excess[i];
    const auto charge = [&](Activity cause, Seconds most) {
      const Seconds time = std::min(most, left.waited);
      take(i, {cause, time});
      left.waited -= time;
      left.whole -= time;
    };
    charge(Activity::wait_evaluation, evaluation - left.evaluation);
    charge(Activity::wait_checkpoint, checkpoint - left.checkpoint);
    left.whole -= left.paused();
    left.evaluation = left.checkpoint = Seconds(0);
    TimeByCause sampled{};
    std::ranges::transform(waited_before_[last][i], waited_before_[first][i], sampled.begin(),
                           std::minus());
    const Seconds all = std::accumulate(sampled.begin(), sampled.end(), Seconds(0));
    if (steps < 2 || all <= Seconds(0)) continue;
    const double usual = double(steps) / double(last - first);
    const double factor = left.waited / all > scatter * usual ? usual : left.waited / all;
    for (std::size_t cause = 0; cause < causes.size(); ++cause)
      charge(causes.at(cause), sampled.at(cause) * factor);
  }
  WaitFold(block.size(), pace_).add(excess, take);
}

}  // namespace parajoule::run
