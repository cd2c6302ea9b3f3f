// The energy of the regions that a measured command has marked.

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "analysis/run/loading.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using energy::Span;

RegionEnergy energy_of(const std::vector<Span>& spans, const energy::Series& series) {
  RegionEnergy found{.device = series.description.device, .label = series.description.label};
  if (spans.empty()) return found;
  const auto close = energy::rows_near(series.rows, {spans.front().begin, spans.back().end});
  const energy::SourceAccount account =
      energy::account({series.description, {close.begin(), close.end()}}, spans);
  found.energy = account.energy;
  found.uncertainty = account.uncertainty;
  found.covered = account.covered;
  return found;
}

/// Returns the regions of one node, in the order of their first rows.
std::vector<Region> regions_of(std::span<const store::Phase> phases,
                               std::span<const energy::Series> series,
                               const energy::NodeAccount& whole, int node) {
  std::vector<Region> regions;
  std::map<std::string, std::vector<Span>> spans;
  for (const store::Phase& phase : phases) {
    auto& all = spans[phase.name];
    if (all.empty()) regions.push_back({.name = phase.name, .node = node});
    all.push_back(Span{phase.begin, phase.end}.within(whole.span));
  }
  for (Region& region : regions) {
    region.entered = std::int64_t(spans[region.name].size());
    const std::vector<Span> times = energy::joined(spans[region.name]);
    for (const Span& span : times) region.time += span.length();
    for (std::size_t i = 0; i < series.size() && i < whole.sources.size(); ++i) {
      if (!energy::energetic(series[i].description)) continue;
      region.energies.push_back(energy_of(times, series[i]));
      region.energies.back().counts = whole.sources[i].counts;
    }
  }
  return regions;
}

Region region_of(const store::RegionSums& sums, const Node& node) {
  Region region{sums.name, sums.node, sums.entered,
                std::min(sums.time, node.account.span.length())};
  for (std::size_t i = 0; i < node.account.sources.size(); ++i) {
    const energy::Description& source = node.series[i].description;
    if (!energy::energetic(source)) continue;
    RegionEnergy found{
        .device = source.device, .label = source.label, .counts = node.account.sources[i].counts};
    const auto sum = std::ranges::find(sums.energies, node.source_numbers[i],
                                       &store::RegionSums::Energy::source);
    if (sum != sums.energies.end()) {
      found.energy = sum->joules;
      found.uncertainty = {sum->resolution, sum->joules * energy::bias_of(source)};
      found.covered = sum->covered;
    }
    region.energies.push_back(std::move(found));
  }
  return region;
}

}  // namespace

void load_regions(const RecordRows& rows, Run& run) {
  if (!run.is_command()) return;
  for (const Node& node : run.nodes)
    for (const store::RegionSums& sums : rows.regions)
      if (sums.node == node.machine.node) run.regions.push_back(region_of(sums, node));
  if (rows.is_summed) return;
  std::set<int> training;  // Their rows are phases.
  for (const measure::TrainingRank& rank : measure::training_ranks(run.settings))
    training.insert(rank.process);
  std::map<std::int64_t, std::vector<store::Phase>> by_node;
  for (const auto& [number, process] : rows.processes) {
    if (training.contains(number)) continue;
    auto& all = by_node[count_setting(rows.record, fmt::format("process.{}.node", number))];
    all.insert(all.end(), process.phases.begin(), process.phases.end());
  }
  for (const Node& node : run.nodes)
    for (Region& region :
         regions_of(by_node[node.machine.node], node.series, node.account, node.machine.node))
      run.regions.push_back(std::move(region));
}

}  // namespace parajoule::run
