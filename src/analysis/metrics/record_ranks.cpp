#include "analysis/metrics/record_ranks.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include <fmt/format.h>

#include "analysis/metrics/report_traced.h"
#include "base/parse.h"
#include "metering/store/stages.h"
#include "runs/terminal/numbers.h"

namespace parajoule::metrics {
namespace {

constexpr double most_ranks = 1e6;  // a damaged record may claim any number

int count_setting(const store::Reader& record, const std::string& key, int otherwise) {
  const auto number = number_setting(record, key);
  return number && *number >= 0 && *number <= most_ranks ? int(*number) : otherwise;
}

/// Servers are the last ranks, and take no steps. An elastic run has none, but may lose a rank
/// before its first step.
void add_servers(const store::Reader& record, std::map<int, report::RankWork>& ranks) {
  if (is_elastic(record)) return;
  const int last_training = ranks.rbegin()->first;
  for (int rank = count_setting(record, "ranks", 0) - 1; rank > std::max(last_training, 0); --rank)
    ranks[rank] = {.rank = rank,
                   .server = true,
                   .sent_bytes = number_setting(record, fmt::format("rank.{}.sent_bytes", rank))};
}

/// Older records of trainings do not say on which of several nodes a rank ran.
void add_hosts(const store::Reader& record, report::RunRanks& run) {
  const bool program = record.run().kind == store::Kind::measure;
  const auto nodes = record.rows<store::Node>();
  for (report::RankWork& rank : run.ranks) {
    const std::string key = fmt::format("{}.{}.", program ? "process" : "rank", rank.rank);
    if (program) rank.rank = count_setting(record, key + "rank", rank.rank);
    if (!program && nodes.size() > 1 && !record.setting(key + "node")) continue;
    const auto node =
        std::ranges::find(nodes, count_setting(record, key + "node", 0), &store::Node::node);
    if (node == nodes.end()) continue;
    rank.host = record.setting(key + "host").value_or(node->host);
    run.hosts_share_a_machine |= rank.host != node->host;
    rank.network = record.setting(key + "network").value_or("");
  }
  for (const store::Node& node : nodes)
    if (std::ranges::count(run.ranks, node.host, &report::RankWork::host) == 0)
      run.other_hosts.push_back(node.host);
}

/// Every stage computes all samples of a step, but only the last one records them.
std::map<int, report::RankWork> work_in_stages(const store::Reader& record,
                                               std::vector<store::Step> steps,
                                               const std::vector<store::Stage>& stages) {
  std::map<std::int64_t, std::int64_t> batches;
  for (const store::Step& step : steps) batches[step.step] += step.samples;
  for (store::Step& step : steps) step.samples = batches[step.step];
  auto ranks = report::work_by_rank(record.rows<store::Phase>(), steps);
  std::map<int, double> of_rank, of_stage;
  for (auto& [number, rank] : ranks) {
    std::size_t stage = 0;
    while (stage < stages.size() && !stages[stage].ranks.contains(number)) ++stage;
    rank.stage = int(stage);
    of_rank[number] = double(store::work_in(record, number, int(stage)).samples);
    of_stage[int(stage)] += of_rank[number];
  }
  for (auto& [number, rank] : ranks) {
    const double share = of_rank[number] / std::max(1.0, of_stage[*rank.stage]);
    rank.samples *= share;
    if (share <= 0) rank.blocks.clear();
    for (double& pace : rank.blocks) pace /= share;
  }
  return ranks;
}

// The stages of a pipeline.

struct StagedRank {
  struct Cost {
    base::Seconds time{0};
    base::Joules energy = {};
  };
  Cost forward, backward, bubble;
  std::optional<base::Joules> energy;
  std::optional<double> peak_bytes;
  std::map<int, store::StageWork> work;  ///< by stage

  /// A stage's part of the rank's passes. The phases of a killed run go further than `work`.
  double share(int stage, base::Seconds store::StageWork::*pass) const {
    base::Seconds all(0);
    for (const auto& [number, done] : work) all += done.*pass;
    return all > base::Seconds(0) ? work.at(stage).*pass / all : 1 / double(work.size());
  }
};
using StagedRanks = std::map<int, StagedRank>;

StagedRanks staged_ranks(const store::Reader& record, std::span<const store::Stage> stages,
                         const store::Summary& summary, const report::RankEnergies& energies) {
  StagedRanks ranks;
  const bool has_bubble = store::has_bubble(stages);
  record.each<store::Phase>([&](const store::Phase& phase) {
    const auto add = [&](StagedRank::Cost& cost) {
      cost.time += phase.end - phase.begin;
      if (energies.contains(phase.rank))
        cost.energy += energies.at(phase.rank)->between(phase.begin, phase.end);
    };
    StagedRank& rank = ranks[phase.rank];
    if (phase.name == "forward") add(rank.forward);
    if (phase.name == "backward") add(rank.backward);
    if (phase.name == "exposed_communication" && has_bubble) add(rank.bubble);
  });
  for (auto& [number, rank] : ranks) {
    if (energies.contains(number))
      rank.energy = energies.at(number)->between(summary.whole.begin, summary.whole.end);
    if (summary.peak_bytes.contains(number))
      rank.peak_bytes = double(summary.peak_bytes.at(number));
    for (int stage = 0; stage < std::ssize(stages); ++stage)
      if (stages[std::size_t(stage)].ranks.contains(number))
        rank.work[stage] = store::work_in(record, number, stage);
  }
  return ranks;
}

report::StageUse use_of_stage(int number, const store::Stage& stage, const StagedRanks& ranks) {
  report::StageUse use{.blocks = stage.blocks.text(), .ranks = stage.ranks.text()};
  const auto replicas = double(std::ranges::count_if(
      ranks, [&](const auto& rank) { return stage.ranks.contains(rank.first); }));
  int metered = 0;
  for (const auto& [index, rank] : ranks) {
    if (!stage.ranks.contains(index)) continue;
    const double forward = rank.share(number, &store::StageWork::forward);
    const double backward = rank.share(number, &store::StageWork::backward);
    const double equal = 1 / double(rank.work.size());
    use.forward += rank.forward.time * forward / replicas;
    use.backward += rank.backward.time * backward / replicas;
    use.bubble += rank.bubble.time * equal / replicas;
    use.peak_bytes = std::max(use.peak_bytes, rank.peak_bytes);
    if (!rank.energy) continue;
    ++metered;
    use.energy += rank.forward.energy * forward + rank.backward.energy * backward +
                  (*rank.energy - rank.forward.energy - rank.backward.energy) * equal;
    use.bubble_energy += rank.bubble.energy * equal;
  }
  use.metered = metered >= stage.ranks.count();
  return use;
}

std::vector<std::string> attribution_notes(const StagedRanks& ranks,
                                           const report::RankEnergies& energies) {
  std::vector<std::string> notes = {
      "Times are measured, and are means over a stage's replicas. The bubble is all waiting for "
      "other ranks, transfers included. Memory is the measured peak of the stage's largest rank."};
  if (std::ranges::any_of(ranks, [](const auto& rank) { return rank.second.work.size() > 1; }))
    notes.emplace_back(
        "Stages on the same rank show its whole memory, and equal parts of its bubble and of its "
        "energy outside the passes.");
  std::set<const report::EnergyCurve*> nodes;
  for (const auto& [rank, curve] : energies) nodes.insert(curve.get());
  if (!nodes.empty())
    notes.push_back(fmt::format(
        "{} That overstates the bubble if a waiting rank draws less.",
        nodes.size() < energies.size()
            ? "Ranks on one node share its meters, so its power is divided equally among them."
            : "Waits shorter than a quarter of a second get the node's power around them."));
  return notes;
}

std::string bubble_sentence(const report::RunStages& run) {
  base::Joules bubble = {}, all = {};
  for (const report::StageUse& stage : run.stages) {
    if (!stage.metered) return {};
    bubble += stage.bubble_energy;
    all += stage.energy;
  }
  if (bubble.value <= 0) return {};
  return fmt::format("The bubble accounts for {} Wh, or {:.0f} % of the {} energy.",
                     terminal::watt_hours(bubble), 100 * (bubble / all), run.label);
}

}  // namespace

std::optional<double> number_setting(const store::Reader& record, std::string_view key) {
  const auto number = base::parse_number<double>(record.setting(key).value_or(""));
  return number && std::isfinite(*number) ? number : std::nullopt;
}

bool is_elastic(const store::Reader& record) { return record.setting("elastic") == "true"; }

std::string gpu_model(const store::Source& source) {
  // "GPU 0 NVIDIA H200 (GPU-...), ...": what stands between the number and the identity.
  const std::size_t from = source.covers.find(' ', source.covers.find(' ') + 1);
  const std::size_t to = source.covers.find(" (");
  const bool named = from != std::string::npos && to != std::string::npos && from + 1 < to;
  return named ? source.covers.substr(from + 1, to - from - 1) : "GPU";
}

report::RunRanks ranks_in(const store::Reader& record) {
  report::RunRanks run{.run = fmt::format("{} ({})", record.run().name, record.run().id),
                       .ranks = {},
                       .transport = record.setting("transport_used").value_or("")};
  // Beside NCCL, `transport_used` carries only the control messages.
  if (!run.transport.empty() && record.setting("device_used") == "cuda" &&
      record.setting("gpu_messages") != "host")
    run.transport = "NCCL";
  const store::Kind kind = record.run().kind;
  if (kind != store::Kind::run && kind != store::Kind::measure) return run;
  auto steps = record.rows<store::Step>();
  if (steps.empty()) return run;
  run.per_step = kind == store::Kind::measure && !std::ranges::all_of(steps, &store::Step::samples);
  if (run.per_step)
    for (store::Step& step : steps) step.samples = 1;
  const std::vector<store::Stage> stages = store::stages_in(record);
  auto ranks = store::has_bubble(stages) ? work_in_stages(record, steps, stages)
                                         : report::work_by_rank(record.rows<store::Phase>(), steps);
  // In a short run, the share of a very slow rank may be less than a step.
  for (int rank = 0; record.setting(fmt::format("speed.{}", rank)); ++rank)
    ranks.try_emplace(rank, report::RankWork{.rank = rank});
  if (kind == store::Kind::run && stages.empty()) add_servers(record, ranks);
  for (auto& [number, rank] : ranks) {
    rank.speed = number_setting(record, fmt::format("speed.{}", number));
    if (const std::string key = fmt::format("process.{}.stage", number); record.setting(key))
      rank.stage = count_setting(record, key, 0);
    run.ranks.push_back(std::move(rank));
  }
  add_hosts(record, run);
  return run;
}

std::map<int, std::int64_t> gpu_peaks_in(const store::Reader& record) {
  // Other records have the peaks from before the first step.
  const store::Standing standing = record.standing();
  if (standing != store::Standing::done && standing != store::Standing::stopped) return {};
  std::map<int, std::int64_t> peaks;
  for (const auto& [key, value, origin] : record.rows<store::Setting>()) {
    if (!key.starts_with("rank.") || !key.ends_with(".gpu_peak_bytes")) continue;
    const std::size_t begin = key.find('.') + 1;
    const auto rank = base::parse_number<int>(key.substr(begin, key.rfind('.') - begin));
    if (const auto bytes = number_setting(record, key); rank && bytes)
      peaks[*rank] = std::int64_t(std::clamp(*bytes, 0.0, 1e18));
  }
  return peaks;
}

std::vector<report::RankStaleness> staleness_in(const store::Reader& record) {
  constexpr std::string_view prefix = "staleness.";
  std::set<int> numbers;
  for (const auto& [key, value, origin] : record.rows<store::Setting>())
    if (key.starts_with(prefix))
      if (const auto rank = base::leading_number<int>(key.substr(prefix.size())))
        numbers.insert(*rank);
  std::vector<report::RankStaleness> ranks;
  for (const int rank : numbers) {
    const auto number = [&](std::string_view name) {
      return number_setting(record, fmt::format("{}{}.{}", prefix, rank, name));
    };
    ranks.push_back({rank, number("mean"), number("max"), number("lead"), number("dropped")});
  }
  return ranks;
}

report::RunStages stage_uses_in(const store::Reader& record, const RunWithSeries& read) {
  const std::vector<store::Stage> stages = store::stages_in(record);
  if (stages.empty()) return {};
  const report::RankEnergies energies = energy_by_rank(record, read.account, read.series);
  const StagedRanks ranks = staged_ranks(record, stages, read.account.summary, energies);
  if (ranks.empty()) return {};
  report::RunStages run{.notes = attribution_notes(ranks, energies)};
  if (!energies.empty()) run.label = read.account.whole.totals.measured ? "measured" : "modelled";
  for (const store::Stage& stage : stages)
    run.stages.push_back(use_of_stage(int(run.stages.size()), stage, ranks));
  run.bubble = bubble_sentence(run);
  return run;
}

}  // namespace parajoule::metrics
