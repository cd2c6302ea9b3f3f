#include "analysis/run/recomputation.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "metering/measure/joined_record.h"
#include "metering/saver/recompute.h"
#include "metering/store/settings.h"

namespace parajoule::run {
namespace {

std::string told_energy_key(int source) { return fmt::format("told.{}.joules", source); }
std::string told_uncertainty_key(int source) {
  return fmt::format("told.{}.uncertainty_joules", source);
}

bool are_apart(base::Joules a, base::Joules b, bool is_long) {
  const double digits = is_long ? 1e-4 : 1e-9;
  // NaN is near nothing.
  return !(std::abs((a - b).value) <= digits * std::max(std::abs(a.value), std::abs(b.value)));
}

std::vector<RecomputedSource> recomputed_sources(const store::Reader& record) {
  const Run run = load_totals(record, Basis::tables);
  std::map<int, std::size_t> readings, gaps;
  record.each<store::Reading>(
      [&](const store::Reading& reading) { ++(reading.value ? readings : gaps)[reading.source]; });
  const auto told = [&](const std::string& key) {
    const auto joules = store::number_in<double>(run.settings, key);
    return joules ? std::optional(base::Joules{*joules}) : std::nullopt;
  };
  std::vector<RecomputedSource> sources;
  for (const Node& node : run.nodes)
    for (std::size_t i = 0; i < node.account.sources.size(); ++i) {
      if (!energy::energetic(node.account.sources[i].description)) continue;
      const int source = node.source_numbers[i];
      sources.push_back({.source = source,
                         .node = node.machine.node,
                         .now = node.account.sources[i],
                         .readings = readings[source],
                         .gaps = gaps[source],
                         .is_long = record.is_long(),
                         .told = told(told_energy_key(source)),
                         .told_uncertainty = told(told_uncertainty_key(source))});
    }
  return sources;
}

RecomputedSaving recomputed_saving(const store::Reader& record) {
  const Run run = load_run(record);
  const auto accounts = run.accounts();
  const saver::RecomputedWindows windows = saver::with_recomputed_windows(record);
  return {.from_readings = saver::proof_in(windows.settings, accounts),
          .from_windows = saver::proof_in(run.settings, accounts),
          .told = record.setting(told_saving_key),
          .thinned_from = windows.thinned_from,
          .lacks_nodes = windows.lacks_nodes};
}

}  // namespace

std::vector<store::Setting> told_energies(const Run& run) {
  std::vector<store::Setting> settings;
  for (const Node& node : run.nodes)
    for (std::size_t i = 0; i < node.account.sources.size(); ++i) {
      const energy::SourceAccount& account = node.account.sources[i];
      if (!account.energy) continue;
      const int source = node.source_numbers[i];
      settings.push_back({told_energy_key(source), fmt::to_string(account.energy->value), "told"});
      settings.push_back({told_uncertainty_key(source),
                          fmt::to_string(account.uncertainty.whole().value), "told"});
    }
  return settings;
}

bool RecomputedSource::differs() const {
  if (!told || !now.energy) return told.has_value() != now.energy.has_value();
  return are_apart(*told, *now.energy, is_long);
}

bool RecomputedSource::uncertainty_differs() const {
  return told_uncertainty && now.energy &&
         are_apart(*told_uncertainty, now.uncertainty.whole(), is_long);
}

Recomputation load_recomputation(const std::filesystem::path& file) {
  const store::Reader record = measure::open_record(file);
  Recomputation all{.header = record.run(), .sources = recomputed_sources(record)};
  if (record.setting(saver::allowed_key)) all.saving = recomputed_saving(record);
  return all;
}

}  // namespace parajoule::run
