#include "analysis/report/ranks.h"

#include <algorithm>

#include "analysis/report/chance.h"

namespace parajoule::report {
namespace {

/// A record merges short phases, and neighbouring steps share their disturbances: hence blocks.
std::vector<double> blocks_of(const std::vector<const store::Step*>& steps,
                              const std::vector<const store::Phase*>& work) {
  constexpr std::size_t most_blocks = 10;
  if (work.empty()) return {};
  const std::size_t counted = steps.size() - 1, count = std::min(counted, most_blocks);
  std::vector<double> blocks;
  for (std::size_t block = 0; block < count; ++block) {
    const std::size_t before = block * counted / count, last = (block + 1) * counted / count;
    double samples = 0, seconds = 0;
    for (std::size_t i = before + 1; i <= last; ++i) samples += double(steps[i]->samples);
    for (const store::Phase* phase : work) {
      const base::Seconds inside = std::min(phase->end, steps[last]->seconds) -
                                   std::max(phase->begin, steps[before]->seconds);
      seconds += std::max(0.0, inside.count());
    }
    if (samples > 0) blocks.push_back(seconds / samples);
  }
  return blocks;
}

double pace_of(const RankWork* rank) { return sample_of(rank->blocks)->mean; }

constexpr double slow_factor = 1.2;

/// What the repeats say of one rank on one host.
struct Evidence {
  std::vector<double> factors;  ///< one for each run
  /// For each run its blocks, and those of the median rank times -`slow_factor`. The mean of all
  /// groups is above zero if the rank is slow.
  std::vector<Group> groups;

  void add(const RankWork& rank, const RankWork& median) {
    const double unit = pace_of(&median);
    factors.push_back(pace_of(&rank) / unit);
    for (double& value : groups.emplace_back(rank.blocks)) value /= unit;
    for (double& value : groups.emplace_back(median.blocks)) value *= -slow_factor / unit;
  }
};

}  // namespace

bool is_own_work(const store::Phase& phase) {
  return phase.name == "data_wait" || phase.name == "forward" || phase.name == "backward" ||
         phase.name == "update";
}

std::map<int, RankWork> work_by_rank(std::span<const store::Phase> phases,
                                     std::span<const store::Step> steps) {
  std::map<int, std::vector<const store::Phase*>> work;
  for (const store::Phase& phase : phases)
    if (is_own_work(phase)) work[phase.rank].push_back(&phase);
  std::map<int, std::vector<const store::Step*>> taken;
  for (const store::Step& step : steps) taken[step.rank].push_back(&step);
  std::map<int, RankWork> ranks;
  for (const auto& [number, own] : taken) {
    RankWork rank{.rank = number, .blocks = blocks_of(own, work[number])};
    for (const store::Step* step : own) {
      rank.samples += double(step->samples);
      if (step->sent_bytes > 0)
        rank.sent_bytes = rank.sent_bytes.value_or(0) + double(step->sent_bytes);
    }
    ranks[number] = std::move(rank);
  }
  return ranks;
}

std::vector<SlowRank> slow_ranks(std::span<const RunRanks* const> repeats, int configurations) {
  std::map<std::pair<int, std::string>, Evidence> all;
  for (const RunRanks* run : repeats) {
    std::map<int, std::vector<const RankWork*>> stages;
    for (const RankWork& rank : run->ranks)
      if (rank.blocks.size() > 1 && pace_of(&rank) > 0)
        stages[rank.stage.value_or(0)].push_back(&rank);
    for (auto& [stage, timed] : stages) {
      std::ranges::sort(timed, {}, pace_of);
      for (const RankWork* rank : timed)
        all[{rank->rank, rank->host}].add(*rank, *timed[(timed.size() - 1) / 2]);
    }
  }
  std::vector<SlowRank> slow;
  for (const auto& [who, evidence] : all) {
    const auto often =
        std::ranges::count_if(evidence.factors, [](double factor) { return factor > slow_factor; });
    if (2 * often <= std::ssize(evidence.factors)) continue;
    const double p = p_of_mean_above(evidence.groups, 0).value_or(1);
    if (p * double(all.size()) * configurations < level)
      slow.push_back({who.first, who.second, sample_of(evidence.factors)->mean});
  }
  return slow;
}

}  // namespace parajoule::report
