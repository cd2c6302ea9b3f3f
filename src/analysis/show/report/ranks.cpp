#include "analysis/show/report/ranks.h"

#include <algorithm>
#include <map>

#include "analysis/run/wording.h"
#include "analysis/statistics/chance.h"

namespace parajoule::report {
namespace {

RankWork work_of(const run::Rank& rank) {
  return {.rank = rank.rank,
          .host = rank.host,
          .network = rank.network,
          .samples = rank.computed_samples,
          .sent_bytes = rank.sent_bytes,
          .speed = rank.speed,
          .blocks = rank.paces,
          .stage = rank.stage};
}

RunStages stages_of(const run::Run& run) {
  const std::vector<run::Stage>& stages = run.training->stages;
  if (stages.empty()) return {};
  return {.stages = stages,
          .label = std::string(run.label() ? energy::name_of(*run.label()) : ""),
          .notes = run::stage_notes(run),
          .bubble = run::bubble_sentence(run)};
}

RunSpread spread_of(const run::Run& run) {
  RunSpread spread{run::spreads_of(run), run::outliers_of(run), {}, run::sample_text(run)};
  std::map<int, run::RankPace> slowest;
  for (const run::RankPace& pace : run.paces)
    if (auto& known = slowest.try_emplace(pace.node, pace).first->second;
        pace.own_step > known.own_step)
      known = pace;
  for (const run::Node& node : run.nodes) {
    NodeWork work{node.machine.host, node.account.span.length(), run::mean_power_of(node, run)};
    for (const run::Gpu& gpu : node.gpus)
      if (gpu.counts()) work.peak_celsius = std::max(work.peak_celsius, gpu.peak_celsius);
    if (slowest.contains(node.machine.node)) work.slowest = slowest.at(node.machine.node);
    spread.nodes.push_back(std::move(work));
  }
  return spread;
}

double pace_of(const RankWork* rank) { return sample_of(rank->blocks)->mean; }

constexpr double slow_factor = 1.2;

/// What the repeats say of one rank on one host.
struct Evidence {
  std::vector<double> factors;  ///< one for each run
  /// For each run its blocks, and those of the median rank times -`slow_factor`. The mean of all
  /// groups is above zero if the rank is slow.
  std::vector<statistics::Group> groups;

  void add(const RankWork& rank, const RankWork& median) {
    const double unit = pace_of(&median);
    factors.push_back(pace_of(&rank) / unit);
    for (double& value : groups.emplace_back(rank.blocks)) value /= unit;
    for (double& value : groups.emplace_back(median.blocks)) value *= -slow_factor / unit;
  }
};

std::vector<SlowRank> slow_over_repeats(std::span<const RunRanks* const> repeats,
                                        int configurations) {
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
    const double p = statistics::p_of_mean_above(evidence.groups, 0).value_or(1);
    if (p * double(all.size()) * configurations < statistics::level)
      slow.push_back(
          {who.first, who.second, sample_of(evidence.factors)->mean, repeats.front()->per_step});
  }
  return slow;
}

}  // namespace

RunRanks ranks_of(const run::Run& run) {
  RunRanks all{
      .run = {run.header.name, run.header.id}, .ranks = {}, .transport = run.trainer.transport};
  if (run.is_command() && run::has_many_nodes(run)) all.spread = spread_of(run);
  if (!run.training) return all;
  const run::Training& training = *run.training;
  all.per_step = training.paces_are_per_step;
  all.stages = stages_of(run);
  all.slow = training.slow_ranks;
  std::map<int, std::string> hosts;
  for (const run::Node& node : run.nodes) hosts[node.machine.node] = node.machine.host;
  for (const auto* group : {&training.ranks, &training.ranks_without_steps, &training.servers})
    for (const run::Rank& rank : *group) {
      all.ranks.emplace_back(work_of(rank)).server = group == &training.servers;
      all.hosts_share_a_machine |=
          rank.node && hosts.contains(*rank.node) && hosts[*rank.node] != rank.host;
    }
  for (const auto& [node, host] : hosts)
    if (!host.empty() && !std::ranges::contains(all.ranks, host, &RankWork::host))
      all.other_hosts.push_back(host);
  return all;
}

std::vector<SlowRank> slow_ranks(std::span<const RunRanks* const> repeats, int configurations) {
  std::vector<SlowRank> slow;
  if (repeats.size() > 1) slow = slow_over_repeats(repeats, configurations);
  std::map<std::pair<int, std::string>, std::vector<double>> factors;
  for (const RunRanks* run : repeats)
    for (const run::SlowRank& rank : run->slow)
      if (const auto work = std::ranges::find(run->ranks, rank.rank, &RankWork::rank);
          work != run->ranks.end())
        factors[{rank.rank, work->host}].push_back(rank.step / rank.others_step);
  for (const auto& [who, seen] : factors)
    if (seen.size() == repeats.size() && !std::ranges::contains(slow, who.first, &SlowRank::rank))
      slow.push_back({who.first, who.second, sample_of(seen)->mean, true});
  return slow;
}

}  // namespace parajoule::report
