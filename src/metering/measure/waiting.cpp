#include "metering/measure/waiting.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>

namespace parajoule::measure {
namespace waiting {

using base::Seconds;
using Steps = std::vector<StepTimes>;

/// Whether the n-th steps of the ranks belong together. The last steps of a killed run are missing
/// on some ranks.
bool in_step(std::span<const TrainingRank> ranks) {
  constexpr double nearly_all = 0.9;
  const auto [fewest, most] = std::ranges::minmax(ranks, {}, &TrainingRank::steps);
  return ranks.size() > 1 && !doubt_about(ranks) &&
         double(fewest.steps + 1) >= nearly_all * double(most.steps);
}

/// Divides what the ranks waited in one step.
void explain_step(std::span<TrainingRank> ranks, const std::vector<StepTimes>& step) {
  const StepTimes last = std::ranges::min(step, {}, &StepTimes::waited);
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    Seconds left = step[i].waited;
    const auto charge = [&](Cause cause, Seconds most) {
      const Seconds time = std::clamp(most, Seconds(0), left);
      ranks[i].waits[cause] += time;
      left -= time;
    };
    charge(Cause::network, last.waited);
    charge(Cause::evaluation, last.evaluation - step[i].evaluation);
    charge(Cause::checkpoint, last.checkpoint - step[i].checkpoint);
    charge(Cause::slow_rank, left);
  }
}

/// Scales the parts to the time of the phase: a record's steps and phases may end at different
/// moments.
void fit_to_phase(TrainingRank& rank, Cause otherwise) {
  const auto phase = rank.times.find(std::string(waiting_phase));
  const Seconds all = phase == rank.times.end() ? Seconds(0) : phase->second;
  Seconds explained{0};
  for (const auto& [cause, time] : rank.waits) explained += time;
  if (explained <= Seconds(0)) rank.waits = {{otherwise, all}};
  if (explained > Seconds(0))
    for (auto& [cause, time] : rank.waits) time *= all / explained;
  std::erase_if(rank.waits, [](const auto& wait) { return wait.second <= Seconds(0); });
}

struct Block {
  Seconds whole{0};  ///< of a mean step, without pauses
  Seconds own{0};    ///< and without waiting
};

/// One of `blocks` equal parts of the steps after the first.
Block block_of(const Steps& steps, std::size_t block, std::size_t blocks) {
  const std::size_t count = steps.size() - 2;
  const std::size_t begin = 1 + count * block / blocks;
  const std::size_t end = 1 + count * (block + 1) / blocks;
  Block mean;
  for (std::size_t i = begin; i < end; ++i) {
    const Seconds whole = steps[i].whole - steps[i].evaluation - steps[i].checkpoint;
    mean.whole += whole / double(end - begin);
    mean.own += (whole - steps[i].waited) / double(end - begin);
  }
  return mean;
}

/// The mean of all ranks but one.
Seconds own_of_others(std::span<const Steps> times, std::size_t but, std::size_t block,
                      std::size_t blocks) {
  Seconds sum{0};
  for (std::size_t i = 0; i < times.size(); ++i)
    if (i != but) sum += block_of(times[i], block, blocks).own;
  return sum / double(times.size() - 1);
}

/// Of at least `heads` in so many tosses of a fair coin.
double chance_of(std::size_t heads, std::size_t tosses) {
  double ways = 1;
  double sum = 0;
  for (std::size_t tails = 0; tails + heads <= tosses; ++tails) {
    sum += ways;
    ways *= double(tosses - tails) / double(tails + 1);
  }
  return sum / std::exp2(double(tosses));
}

/// The phase in which a step of `slow` exceeds those of the others most.
std::string slowest_phase(std::span<const TrainingRank> ranks, const TrainingRank& slow) {
  std::map<std::string, Seconds> beyond;
  for (const TrainingRank& rank : ranks) {
    const double weight = &rank == &slow ? 1 : -1 / double(ranks.size() - 1);
    for (const auto& [phase, time] : rank.times)
      if (is_of_step(phase) && phase != waiting_phase)
        beyond[phase] += time * weight / double(rank.steps);
  }
  const auto most = std::ranges::max_element(beyond, {}, [](auto& each) { return each.second; });
  return most == beyond.end() ? std::string(other_phase) : most->first;
}

}  // namespace waiting

std::vector<StepTimes> step_times(std::span<const store::Phase* const> phases,
                                  std::span<const store::Step* const> steps) {
  std::vector<StepTimes> times;
  base::Seconds last = phases.empty() ? steps.front()->seconds : phases.front()->begin;
  base::Seconds waited_later{0};
  for (const store::Step* step : steps) {
    times.push_back({.whole = step->seconds - last, .waited = step->waited});
    last = step->seconds;
    waited_later -= step->waited;
  }
  times.emplace_back();
  for (const store::Phase* phase : phases) {
    const base::Seconds length = phase->end - phase->begin;
    const auto next = std::ranges::lower_bound(steps, phase->begin + length / 2, {},
                                               [](const auto* step) { return step->seconds; });
    StepTimes& step = times[std::size_t(next - steps.begin())];
    if (phase->name == "evaluation") step.evaluation += length;
    if (phase->name == "checkpoint") step.checkpoint += length;
    if (phase->name == waiting_phase) waited_later += length;
  }
  times.back().waited = std::max(waited_later, base::Seconds(0));
  return times;
}

void explain_waiting(std::span<TrainingRank> ranks, std::span<const std::vector<StepTimes>> times) {
  const bool pipeline = is_pipeline(ranks);
  if (!pipeline && waiting::in_step(ranks)) {
    const auto [fewest, most] = std::ranges::minmax(ranks, {}, &TrainingRank::steps);
    const auto together = std::size_t(fewest.steps) + (fewest.steps == most.steps ? 1 : 0);
    std::vector<StepTimes> step(ranks.size());
    for (std::size_t number = 0; number < together; ++number) {
      for (std::size_t i = 0; i < ranks.size(); ++i) step[i] = times[i][number];
      waiting::explain_step(ranks, step);
    }
  }
  for (TrainingRank& rank : ranks)
    waiting::fit_to_phase(rank, pipeline ? Cause::pipeline : Cause::unknown);
}

std::optional<SlowRank> slow_rank(std::span<const TrainingRank> ranks,
                                  std::span<const std::vector<StepTimes>> times) {
  using waiting::block_of;
  constexpr std::size_t fewest_blocks = 10;
  constexpr std::size_t most_blocks = 20;
  constexpr double margin = 0.05;
  constexpr double level = 0.01;
  const auto steps = std::size_t(std::ranges::min(ranks, {}, &TrainingRank::steps).steps);
  if (ranks.size() < 2 || steps <= fewest_blocks) return {};
  const std::size_t blocks = std::min(steps - 1, most_blocks);
  const auto own = [](const waiting::Steps& each) { return block_of(each, 0, 1).own; };
  const auto slow = std::size_t(std::ranges::max_element(times, {}, own) - times.begin());
  std::size_t slower = 0;
  for (std::size_t i = 0; i < blocks; ++i) {
    const waiting::Block block = block_of(times[slow], i, blocks);
    if (block.own - waiting::own_of_others(times, slow, i, blocks) > margin * block.whole) ++slower;
  }
  if (waiting::chance_of(slower, blocks) * double(ranks.size()) >= level) return {};
  return SlowRank{.rank = ranks[slow].rank,
                  .step = own(times[slow]),
                  .others = waiting::own_of_others(times, slow, 0, 1),
                  .phase = waiting::slowest_phase(ranks, ranks[slow])};
}

}  // namespace parajoule::measure
