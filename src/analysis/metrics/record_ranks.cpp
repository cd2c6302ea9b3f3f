#include "analysis/metrics/record_ranks.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <set>

#include <fmt/format.h>

#include "metering/store/stages.h"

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

}  // namespace

std::optional<double> number_setting(const store::Reader& record, std::string_view key) {
  const std::string text = record.setting(key).value_or("");
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || !std::isfinite(number)) return {};
  return number;
}

bool is_elastic(const store::Reader& record) { return record.setting("elastic") == "true"; }

report::RunRanks ranks_in(const store::Reader& record) {
  report::RunRanks run{.run = fmt::format("{} ({})", record.run().name, record.run().id),
                       .ranks = {},
                       .transport = record.setting("transport_used").value_or("")};
  // Between GPUs, `transport_used` carries only the control messages.
  if (!run.transport.empty() && record.setting("device_used") == "cuda") run.transport = "NCCL";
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
  for (int rank = 0;; ++rank) {
    const auto bytes = number_setting(record, fmt::format("rank.{}.gpu_peak_bytes", rank));
    if (!bytes) return peaks;
    peaks[rank] = std::int64_t(std::clamp(*bytes, 0.0, 1e18));
  }
}

std::vector<report::RankStaleness> staleness_in(const store::Reader& record) {
  constexpr std::string_view prefix = "staleness.";
  std::set<int> numbers;
  for (const auto& [key, value, origin] : record.rows<store::Setting>())
    if (int rank = 0;
        key.starts_with(prefix) &&
        std::from_chars(key.data() + prefix.size(), key.data() + key.size(), rank).ec ==
            std::errc())
      numbers.insert(rank);
  std::vector<report::RankStaleness> ranks;
  for (const int rank : numbers) {
    const auto number = [&](std::string_view name) {
      return number_setting(record, fmt::format("{}{}.{}", prefix, rank, name));
    };
    ranks.push_back({rank, number("mean"), number("max"), number("lead"), number("dropped")});
  }
  return ranks;
}

}  // namespace parajoule::metrics
