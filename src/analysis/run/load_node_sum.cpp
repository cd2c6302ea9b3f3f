#include <algorithm>
#include <array>

#include "analysis/run/loading.h"
#include "analysis/run/node_sum.h"
#include "base/error.h"
#include "metering/saver/record.h"
#include "metering/store/binary_code.h"
#include "metering/store/contents.h"
#include "metering/store/tables.h"

namespace parajoule::run {

/// A sum as it is stored. A node's totals are made again from its sources.
struct StoredNodeSum {
  struct Gap {
    energy::Label label = {};
    energy::PartialDevice device = {};
  };
  struct AboveIdle {
    energy::Label label = {};
    LabelTotal total = {};
  };

  /// Data with another number is not read, so raise it with any change of the functions `members`.
  static constexpr int todays_layout = 3;

  NodeSum sum = {};
  std::string process = {};
  std::vector<int> counted_with_all_gpus = {};
  std::vector<Gap> gaps = {};
  std::optional<std::vector<AboveIdle>> above_idle = {};
};

}  // namespace parajoule::run

namespace parajoule::store {

void members(auto& code, Is<energy::Uncertainty> auto& it) { code(it.resolution, it.bias); }
void members(auto& code, Is<energy::GpuFacts> auto& it) { code(it.uuid, it.metered_by); }
void members(auto& code, Is<run::RankSum> auto& it) { code(it.steps, it.samples, it.own_step); }

void members(auto& code, Is<measure::TrainingRank> auto& it) {
  code(it.process, it.rank, it.ranks, it.tokens, it.stage, it.facts, it.lacks_samples, it.stepped);
}

void members(auto& code, Is<measure::PartFacts> auto& it) {
  code(it.run.id, it.run.name, it.run.state, it.run.started_utc, it.run.version, it.machine.boot_id,
       it.machine.host, it.machine.cpus, it.machine.memory_bytes, it.clock, it.span, it.ranks,
       it.status, it.tasks, it.tasks_of_job, it.nodes);
}

void members(auto& code, Is<energy::SourceAccount> auto& it) {
  auto& is = it.description;
  code(is.device, is.device_kind, is.quantity, is.label, is.bias_relative, is.gpu, it.energy,
       it.uncertainty, it.counts, it.remarks);
}

void members(auto& code, Is<energy::Whole> auto& it) {
  code(it.source, it.remainder, it.uncertainty, it.remarks);
}

void members(auto& code, Is<run::Gpu> auto& it) {
  code(it.device, it.model, it.is_nvidia, it.user, it.reserved, it.shared, it.sources,
       it.inseparable, it.utilisation, it.peak_memory_bytes, it.memory_bytes, it.mean_power,
       it.limit, it.default_limit, it.peak_celsius, it.slowed_by_heat, it.slowed_by_limit,
       it.slowed_by_hardware);
}

void members(auto& code, Is<run::GpuReadings> auto& it) {
  code(it.watts, it.memory_bytes, it.utilisation, it.celsius);
}

void members(auto& code, Is<run::OtherLoad> auto& it) {
  code(it.job_processors, it.other_processors);
}

void members(auto& code, Is<run::StoredNodeSum::Gap> auto& it) {
  code(it.label, it.device.name, it.device.covered, it.device.whole);
}

void members(auto& code, Is<run::StoredNodeSum::AboveIdle> auto& it) {
  code(it.label, it.total.energy, it.total.uncertainty);
}

void members(auto& code, Is<run::StoredNodeSum> auto& it) {
  auto& sum = it.sum;
  code(sum.part, sum.ranks, sum.node.account.span, sum.node.account.sources,
       sum.node.account.wholes, sum.node.gpus, sum.node.cpu, sum.node.other_load, sum.accelerators,
       sum.has_saving_rounds, sum.last_second.measured, sum.last_second.modelled, sum.gpus_now,
       sum.warnings, it.process, it.counted_with_all_gpus, it.gaps, it.above_idle);
}

}  // namespace parajoule::store

namespace parajoule::run {
namespace {

/// A source stands for its device if it counts, meters a whole, or is the first of a device that
/// has no number.
bool stands_for_device(const Node& node, std::size_t place) {
  const std::vector<energy::SourceAccount>& sources = node.account.sources;
  const energy::Description& is = sources[place].description;
  if (!energy::energetic(is)) return false;
  if (node.counted_with_all_gpus[place]) return true;
  if (sources[place].energy) return energy::is_whole(is.device_kind);
  return std::ranges::none_of(sources, [&](const energy::SourceAccount& other) {
    return other.energy && other.description.device == is.device;
  });
}

/// The proof of a saving finds the job's GPUs by their UUIDs, also those that a module's sensor
/// stands for.
void keep_devices(const Run& run, StoredNodeSum& stored) {
  const Node& node = run.nodes.front();
  Node& brief = stored.sum.node;
  std::map<std::size_t, std::size_t> places;
  for (std::size_t i = 0; i < node.account.sources.size(); ++i) {
    energy::SourceAccount source = node.account.sources[i];
    auto& gpu = source.description.gpu;
    if (!run.saves_energy()) gpu.reset();
    const bool is_in_module = gpu && !gpu->metered_by.empty() && energetic(source.description);
    if (!is_in_module && !stands_for_device(node, i)) continue;
    places[i] = brief.account.sources.size();
    source.remarks = source.warnings();
    brief.account.sources.push_back(std::move(source));
    stored.counted_with_all_gpus.push_back(node.counted_with_all_gpus[i] ? 1 : 0);
  }
  for (const energy::Whole& whole : node.account.wholes)
    if (places.contains(whole.source))
      brief.account.wholes.emplace_back(whole).source = places[whole.source];
  brief.gpus = node.gpus;
  for (Gpu& gpu : brief.gpus) {
    std::erase_if(gpu.sources, [&](std::size_t place) { return !places.contains(place); });
    for (std::size_t& place : gpu.sources) place = places[place];
  }
}

void keep_totals(const Node& node, StoredNodeSum& stored) {
  const auto keep_gaps =
      [&]<energy::Label label>(const std::optional<energy::Total<label>>& total) {
        if (!total) return;
        for (const energy::PartialDevice& device : total->partial_devices())
          stored.gaps.push_back({label, device});
      };
  keep_gaps(node.account.totals.measured);
  keep_gaps(node.account.totals.modelled);
  if (!node.above_idle) return;
  stored.above_idle.emplace();
  for (const energy::Label label : labels)
    if (const auto total = total_of(node.above_idle->totals, label))
      stored.above_idle->push_back({label, *total});
}

/// These facts of a rank are those that `measure::count_once` reads.
constexpr std::array<std::string_view, 7> on_sharing = {
    "follows", "inputs", "loaded", "sums", "sequence", "features", "activations"};

void keep_ranks(const RecordRows& rows, NodeSum& sum) {
  for (measure::TrainingRank& rank : sum.part.ranks) {
    std::erase_if(rank.facts, [](const auto& fact) {
      return !std::ranges::contains(on_sharing, fact.first) && fact.first != standstill_fact;
    });
    const ProcessRows& own = rows.processes.at(rank.process);
    rank.stepped.reset();
    if (!own.steps.empty()) rank.stepped = {own.steps.front().seconds, own.steps.back().seconds};
    RankSum& counts = sum.ranks.emplace_back(RankSum{own.sums.steps, 0, own_step_of(own.sums)});
    for (const Steps& steps : own.steps)
      counts.samples = std::min(counts.samples + steps.samples, std::int64_t(1) << 53);
  }
}

bool is_sound(const StoredNodeSum& stored) {
  const NodeSum& sum = stored.sum;
  const energy::NodeAccount& account = sum.node.account;
  const auto is_known = [](auto word) { return !store::text_of(word).empty(); };
  for (const energy::SourceAccount& source : account.sources)
    if (!is_known(source.description.label) || !is_known(source.description.quantity)) return false;
  for (const energy::Whole& whole : account.wholes)
    if (whole.source >= account.sources.size() || !account.sources[whole.source].energy)
      return false;
  return is_known(sum.part.run.state) && sum.ranks.size() == sum.part.ranks.size() &&
         sum.gpus_now.size() == sum.node.gpus.size() &&
         stored.counted_with_all_gpus.size() == account.sources.size();
}

NodeSum completed(StoredNodeSum stored, const std::filesystem::path& file) {
  NodeSum& sum = stored.sum;
  measure::PartFacts& part = sum.part;
  part.file = file;
  part.run.kind = store::Kind::measure;
  part.standing =
      store::standing_of(part.run, part.status ? std::to_string(*part.status) : "", stored.process);
  Node& node = sum.node;
  node.machine = part.machine;
  node.counted_with_all_gpus.assign(stored.counted_with_all_gpus.begin(),
                                    stored.counted_with_all_gpus.end());
  for (const energy::SourceAccount& source : node.account.sources)
    if (source.counts && source.energy)
      node.account.totals.add(source.description.label, *source.energy, source.uncertainty,
                              energy::sensor_type(source.description));
  for (StoredNodeSum::Gap& gap : stored.gaps)
    node.account.totals.mark_partial(gap.label, std::move(gap.device));
  if (!stored.above_idle) return std::move(sum);
  node.above_idle.emplace();
  // As sensors of one type, whose biases add up: that never understates the uncertainty.
  for (const auto& [label, total] : *stored.above_idle)
    node.above_idle->totals.add(label, total.energy, total.uncertainty, "");
  return std::move(sum);
}

/// There is none if the data is damaged, or has another layout.
std::optional<NodeSum> decoded_sum(std::string_view data, const std::filesystem::path& file) try {
  store::Decoder decode(data, [] { throw base::Error(base::Fault::input, "a sum is damaged"); });
  int layout = 0;
  decode(layout);
  if (layout != StoredNodeSum::todays_layout) return {};
  StoredNodeSum stored;
  decode(stored);
  return is_sound(stored) ? std::optional(completed(std::move(stored), file)) : std::nullopt;
} catch (const base::Error&) {
  return {};
}

}  // namespace

std::string node_sum_data(const store::Reader& record) {
  constexpr std::size_t most_warnings = 4;
  std::vector<store::Setting> settings = record.rows<store::Setting>();
  StoredNodeSum stored{.sum = {.part = measure::facts_of_part(record, settings)},
                       .process = record.setting("process").value_or("")};
  Run run{};
  const RecordRows rows = load_until_totals(record, Basis::overview, run);
  const Node& node = run.nodes.front();
  NodeSum& sum = stored.sum;
  sum.node.account.span = node.account.span;
  sum.node.cpu = node.cpu;
  sum.node.other_load = node.other_load;
  sum.accelerators = run.accelerators;
  sum.has_saving_rounds = std::ranges::any_of(settings, [](const store::Setting& setting) {
    return setting.key.starts_with(saver::round_key);
  });
  keep_devices(run, stored);
  keep_totals(node, stored);
  keep_ranks(rows, sum);
  const Recent latest = load_latest_readings(record, run);
  sum.last_second = latest.last_second;
  sum.gpus_now.assign(latest.gpus.begin(), latest.gpus.end());
  for (const store::Note& note : run.notes)
    if (note.severity != store::Severity::note && sum.warnings.size() < most_warnings)
      sum.warnings.push_back(note.text);
  return store::Encoder::data_of(StoredNodeSum::todays_layout) + store::Encoder::data_of(stored);
}

NodeSum load_node_sum(const std::filesystem::path& part) {
  if (const auto data = store::read_node_sum(part))
    if (auto sum = decoded_sum(*data, part)) return *std::move(sum);
  if (auto sum = decoded_sum(node_sum_data(store::Reader(part)), part)) return *std::move(sum);
  throw base::Error(base::Fault::input,
                    "'" + part.string() + "' is not a valid record: it has impossible numbers");
}

}  // namespace parajoule::run
