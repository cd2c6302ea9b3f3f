// A rank is slow if its steps are longer than the others', apart from waiting and pauses, and a
// sign test confirms it. The steps after the first are cut into 10 to 20 blocks, because
// neighbouring steps share their disturbances. In a block, the rank is slow if it exceeds the mean
// of the others by 5 % of a step. Chance must give any rank so many such blocks in fewer than 1 %
// of the runs.
//
// A pipeline with fewer steps has other evidence: a long batch slows all stages of its replica, and
// a slow device only one.

#include "analysis/run/slow_ranks.h"

#include <algorithm>
#include <cmath>
#include <functional>

namespace parajoule::run {
namespace {

using base::Seconds;

constexpr std::size_t fewest_blocks = 10;

struct TimedRank {
  const Rank* rank;
  std::span<const StepTimes> steps;  ///< without the first, unless it is the only one

  /// Returns the mean of `time` in one of so many equal `blocks` of the steps.
  Seconds mean(Seconds (*time)(const StepTimes&), std::size_t block, std::size_t blocks) const {
    const std::size_t begin = steps.size() * block / blocks,
                      end = steps.size() * (block + 1) / blocks;
    Seconds sum{0};
    for (std::size_t i = begin; i < end; ++i) sum += time(steps[i]);
    return sum / double(end - begin);
  }
};

Seconds own_time(const StepTimes& step) { return step.own(); }
Seconds time_without_pauses(const StepTimes& step) { return step.whole - step.paused(); }

/// Returns the chance of at least `heads` in so many tosses of a fair coin.
double chance_of_heads(std::size_t heads, std::size_t tosses) {
  double ways = 1, sum = 0;
  for (std::size_t tails = 0; tails + heads <= tosses; ++tails) {
    sum += ways;
    ways *= double(tosses - tails) / double(tails + 1);
  }
  return sum / std::exp2(double(tosses));
}

/// Returns for each rank the number of blocks in which it is slow.
std::vector<std::size_t> slow_blocks(std::span<const TimedRank> ranks, std::size_t blocks) {
  constexpr double margin = 0.05;
  std::vector<std::size_t> counts(ranks.size());
  for (std::size_t block = 0; block < blocks; ++block) {
    Seconds sum{0};
    for (const TimedRank& rank : ranks) sum += rank.mean(own_time, block, blocks);
    for (std::size_t i = 0; i < ranks.size(); ++i) {
      const Seconds own = ranks[i].mean(own_time, block, blocks);
      const Seconds others = (sum - own) / double(ranks.size() - 1);
      if (own - others > margin * ranks[i].mean(time_without_pauses, block, blocks)) ++counts[i];
    }
  }
  return counts;
}

/// The mean step of some ranks.
struct MeanStep {
  Seconds own{0};
  std::map<Activity, Seconds> times = {};
  double samples = 0;

  explicit MeanStep(std::span<const TimedRank> ranks) {
    for (const TimedRank& timed : ranks) {
      const double weight = 1 / double(ranks.size()) / double(timed.rank->steps);
      own += timed.mean(own_time, 0, 1) / double(ranks.size());
      samples += timed.rank->computed_samples * weight;
      for (const ActivityNames& names : activities)
        if (is_in_step(names.activity) && !is_waiting(names.activity))
          times[names.activity] += timed.rank->whole[names.activity].time * weight;
    }
  }
};

SlowRank compared_with(const TimedRank& slow, const MeanStep& others) {
  MeanStep step({&slow, 1});
  for (auto& [activity, time] : step.times) time -= others.times.at(activity);
  const auto most =
      std::ranges::max_element(step.times, {}, [](auto& each) { return each.second; });
  return {
      .rank = slow.rank->rank,
      .step = step.own,
      .others_step = others.own,
      .activity = most->first,
      .batch_factor = step.samples > 0 && others.samples > 0 ? step.samples / others.samples : 1};
}

std::vector<SlowRank> compared_with_others(std::span<const TimedRank> ranks,
                                           const std::function<bool(std::size_t place)>& is_slow) {
  std::vector<TimedRank> slow, others;
  for (std::size_t i = 0; i < ranks.size(); ++i) (is_slow(i) ? slow : others).push_back(ranks[i]);
  if (others.empty()) return {};
  const MeanStep usual(others);
  std::vector<SlowRank> found;
  for (const TimedRank& rank : slow) found.push_back(compared_with(rank, usual));
  std::erase_if(found, [](const SlowRank& rank) { return rank.step <= rank.others_step; });
  return found;
}

std::vector<SlowRank> slow_ranks_among(std::span<const TimedRank> ranks) {
  constexpr std::size_t most_blocks = 20;
  constexpr double level = 0.01;
  std::size_t blocks = most_blocks;
  for (const TimedRank& rank : ranks) blocks = std::min(blocks, rank.steps.size());
  if (ranks.size() < 2 || blocks < fewest_blocks) return {};
  // A program may report waits that are longer than its steps.
  for (const TimedRank& rank : ranks)
    if (rank.mean(own_time, 0, 1) <= Seconds(0)) return {};
  const std::vector<std::size_t> counts = slow_blocks(ranks, blocks);
  return compared_with_others(ranks, [&](std::size_t place) {
    return chance_of_heads(counts[place], blocks) * double(ranks.size()) < level;
  });
}

using TimedStages = std::map<int, std::vector<TimedRank>>;

double lower_median(std::vector<double> values) {
  const auto middle = values.begin() + (std::ssize(values) - 1) / 2;
  std::ranges::nth_element(values, middle);
  return *middle;
}

/// Returns by stage and replica how far a rank's step exceeds the median of its stage, as a share.
std::vector<std::vector<double>> excesses_in(const TimedStages& stages, std::size_t step) {
  std::vector<std::vector<double>> excesses;
  for (const auto& [stage, replicas] : stages) {
    std::vector<double>& times = excesses.emplace_back();
    for (const TimedRank& rank : replicas) times.push_back(rank.steps[step].own().count());
    const double usual = lower_median(times);
    for (double& time : times) time = usual > 0 ? time / usual - 1 : 0;
  }
  return excesses;
}

bool stands_out_in_replica(std::span<const std::vector<double>> excesses, std::size_t stage,
                           std::size_t replica) {
  constexpr double least_excess = 0.1, least_ratio = 3;
  std::vector<double> others;
  for (std::size_t other = 0; other < excesses.size(); ++other)
    if (other != stage) others.push_back(excesses[other][replica]);
  return excesses[stage][replica] > std::max(least_excess, least_ratio * lower_median(others));
}

/// The n-th ranks of all stages are one replica, in whichever order a grid numbers its ranks.
std::vector<SlowRank> slow_ranks_in_few_steps(const TimedStages& stages, std::size_t steps) {
  const std::size_t replicas = stages.begin()->second.size();
  if (stages.size() < 2 ||
      std::ranges::any_of(stages, [&](const auto& each) { return each.second.size() != replicas; }))
    return {};
  std::vector<std::vector<std::vector<double>>> excesses;
  for (std::size_t step = 0; step < steps; ++step) excesses.push_back(excesses_in(stages, step));
  std::vector<SlowRank> found;
  std::size_t place = 0;
  const auto is_slow = [&](std::size_t replica) {
    return std::ranges::all_of(
        excesses, [&](const auto& step) { return stands_out_in_replica(step, place, replica); });
  };
  for (const auto& [stage, ranks] : stages) {
    std::ranges::copy(compared_with_others(ranks, is_slow), std::back_inserter(found));
    ++place;
  }
  return found;
}

}  // namespace

void find_slow_ranks(std::span<const std::vector<StepTimes>> times, Training& training) {
  TimedStages stages;
  std::size_t steps = fewest_blocks;
  for (std::size_t i = 0; i < times.size(); ++i) {
    const TimedRank rank{&training.ranks[i],
                         std::span(times[i]).subspan(times[i].size() > 1 ? 1 : 0)};
    stages[training.ranks[i].stage.value_or(0)].push_back(rank);
    steps = std::min(steps, rank.steps.size());
  }
  for (const auto& [stage, replicas] : stages)
    for (const SlowRank& slow : slow_ranks_among(replicas)) training.slow_ranks.push_back(slow);
  if (steps < fewest_blocks && !training.doubt)
    training.slow_ranks = slow_ranks_in_few_steps(stages, steps);
  std::ranges::stable_sort(training.slow_ranks, std::greater(), &SlowRank::step);
}

}  // namespace parajoule::run
