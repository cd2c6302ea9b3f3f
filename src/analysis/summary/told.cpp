#include "analysis/summary/told.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/run/run.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/saving_text.h"
#include "base/error.h"
#include "base/json.h"
#include "metering/measure/joined_record.h"
#include "metering/saver/recompute.h"
#include "metering/store/amend.h"
#include "metering/store/settings.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::summary {
namespace {

using base::Joules;
using Align = terminal::Table::Align;

std::string key_of(int source, std::string_view what) {
  return fmt::format("told.{}.{}", source, what);
}

constexpr std::string_view energy_word = "joules";
constexpr std::string_view uncertainty = "uncertainty_joules";

/// The sources of a record node by node, as accounts have them.
std::vector<store::Source> in_order(const store::Reader& record) {
  std::vector<store::Source> sources = record.rows<store::Source>();
  std::ranges::stable_sort(sources, {}, &store::Source::node);
  return sources;
}

/// The accounts of `nodes` in that order.
std::vector<energy::SourceAccount> all_of(std::span<const energy::NodeAccount> nodes) {
  std::vector<energy::SourceAccount> all;
  for (const energy::NodeAccount& node : nodes)
    all.insert(all.end(), node.sources.begin(), node.sources.end());
  return all;
}

bool apart(Joules a, Joules b, bool is_long) {
  const double digits = is_long ? 1e-4 : 1e-9;
  // Never near what is no number.
  return !(std::abs((a - b).value) <= digits * std::max(std::abs(a.value), std::abs(b.value)));
}

struct Count {
  std::size_t readings = 0;
  std::size_t gaps = 0;
};

std::map<int, Count> counted(const store::Reader& record) {
  std::map<int, Count> counts;
  record.each<store::Reading>([&](const store::Reading& reading) {
    ++(reading.value ? counts[reading.source].readings : counts[reading.source].gaps);
  });
  return counts;
}

std::string change_of(const Recomputed& source, const terminal::EnergyUnit& unit) {
  if (!source.told && !source.now.energy) return "no number";
  if (!source.told) return "none was stored";
  if (!source.now.energy) return "no number now";
  if (!source.differs()) return "none";
  const Joules more = *source.now.energy - *source.told;
  return fmt::format("{}{} ({:+.3g} %)", more.value > 0 ? "+" : "", unit.text(more),
                     100 * more.value / source.told->value);
}

terminal::EnergyUnit unit_of(std::span<const Recomputed> sources) {
  Joules most{};
  for (const Recomputed& source : sources)
    most = std::max({most, source.told.value_or(most), source.now.energy.value_or(most)});
  return terminal::unit_for(most);
}

std::string verdict(std::span<const Recomputed> sources) {
  const auto different = std::ranges::count_if(sources, &Recomputed::differs);
  switch (recount_of(sources)) {
    case Recount::unknown:
      return "No energies were stored for this run, so there is nothing to compare with.\n";
    case Recount::differs:
      return fmt::format(
          "{} of {} numbers differ from the stored ones: the readings, the description of their "
          "sensors or the calculation changed.\n",
          different, sources.size());
    case Recount::same:
      break;
  }
  if (sources.front().is_long)
    return "All energies of this long run are within 0.01 % of the stored ones.\n";
  if (std::ranges::any_of(sources, &Recomputed::uncertainty_differs))
    return "All energies are equal to the stored ones; their uncertainties are calculated "
           "differently now.\n";
  return "All numbers are equal to the stored ones.\n";
}

constexpr const char* claim_key = "told.saving";

/// Intervals are not compared, because their formulas may get better after the run.
bool same_claim(const nlohmann::json& told, const nlohmann::json& now) {
  constexpr double visible = 1e-4;
  const auto value = [](const nlohmann::json& claim, const char* name) {
    const bool has =
        claim.contains(name) && claim[name].contains("value") && claim[name]["value"].is_number();
    return has ? claim[name]["value"].get<double>() : 0.0;
  };
  return std::ranges::all_of(
      std::array{"slowdown", "measured", "gpus", "modelled"},
      [&](auto name) { return std::abs(value(told, name) - value(now, name)) < visible; });
}

}  // namespace

RecomputedSaving recomputed_saving(const store::Reader& record) {
  if (!record.setting(saver::allowed_key)) return {};
  const auto nodes = run::load_run(record).accounts();
  const saver::RecomputedWindows windows = saver::with_recomputed_windows(record);
  const auto proof = saver::proof_in(windows.settings, nodes);
  const auto stored = saver::proof_in(record.rows<store::Setting>(), nodes);
  RecomputedSaving again{.text = "\n", .is_damaged = stored && stored->damaged > 0};
  if (const auto told = record.setting(claim_key)) {
    again.differs = !same_claim(base::parse_json(*told), saving_json(proof)) ||
                    !same_claim(base::parse_json(*told), saving_json(stored));
    again.text += again.differs
                      ? "The windows and readings do not give the saving that was reported:\n"
                      : "The windows and readings give the saving that was reported:\n";
  }
  for (const NamedLine& line : saving_lines(proof))
    again.text += fmt::format("{:<13}{}\n", line.name, line.text);
  if (windows.thinned_from)
    again.text +=
        fmt::format("Windows after {:g} s were not checked, because later readings are thinned.\n",
                    windows.thinned_from->count());
  if (proof && proof->summed_rounds > 0)
    again.text += fmt::format(
        "The last {} of {} rounds were not checked, because the record has only their sums.\n",
        proof->summed_rounds, proof->rounds);
  if (windows.lacks_nodes)
    again.text += "The energy of other nodes was not checked; merge their records first.\n";
  return again;
}

bool Recomputed::differs() const {
  if (told.has_value() != now.energy.has_value()) return true;
  return told && apart(*told, *now.energy, is_long);
}

bool Recomputed::uncertainty_differs() const {
  return told_uncertainty && now.energy &&
         apart(*told_uncertainty, now.uncertainty.whole(), is_long);
}

void keep_told(const std::filesystem::path& file, std::span<const energy::NodeAccount> nodes) {
  const std::vector<store::Source> sources = in_order(measure::open_record(file));
  const std::vector<energy::SourceAccount> accounts = all_of(nodes);
  store::Amendment told;
  for (std::size_t i = 0; i < std::min(sources.size(), accounts.size()); ++i) {
    if (!accounts[i].energy) continue;
    const auto add = [&](std::string_view what, Joules value) {
      told.settings.push_back(
          {key_of(sources[i].source, what), fmt::format("{}", value.value), "told"});
    };
    add(energy_word, *accounts[i].energy);
    add(uncertainty, accounts[i].uncertainty.whole());
  }
  if (const auto proof = saver::proof_in(measure::open_record(file).rows<store::Setting>(), nodes))
    told.settings.push_back({claim_key, base::json_text(saving_json(proof)), "told"});
  if (!told.settings.empty()) measure::add_settings(file, std::move(told.settings));
}

std::string keep_told(const std::filesystem::path& file) {
  try {
    keep_told(file, run::load_totals(measure::open_record(file)).accounts());
    return {};
  } catch (const base::Error& error) {
    return fmt::format("cannot save the energies in the record: {}", error.what());
  }
}

std::vector<Recomputed> recomputed(const store::Reader& record) {
  const std::vector<store::Source> sources = in_order(record);
  const std::vector<energy::SourceAccount> accounts =
      all_of(run::load_totals(record, run::Basis::tables).accounts());
  const auto settings = record.rows<store::Setting>();
  auto counts = counted(record);
  std::vector<Recomputed> all;
  for (std::size_t i = 0; i < std::min(sources.size(), accounts.size()); ++i) {
    if (!energy::energetic(accounts[i].description)) continue;
    const int source = sources[i].source;
    Recomputed one{.source = source,
                   .node = sources[i].node,
                   .now = accounts[i],
                   .readings = counts[source].readings,
                   .gaps = counts[source].gaps};
    if (const auto told = store::number_in<double>(settings, key_of(source, energy_word)))
      one.told = Joules{*told};
    if (const auto told = store::number_in<double>(settings, key_of(source, uncertainty)))
      one.told_uncertainty = Joules{*told};
    one.is_long = record.is_long();
    all.push_back(std::move(one));
  }
  return all;
}

Recount recount_of(std::span<const Recomputed> sources) {
  if (std::ranges::none_of(sources, [](const Recomputed& one) { return one.told.has_value(); }))
    return Recount::unknown;
  return std::ranges::any_of(sources, &Recomputed::differs) ? Recount::differs : Recount::same;
}

std::string recomputed_text(const store::Reader& record, std::span<const Recomputed> sources,
                            terminal::Look look) {
  const terminal::EnergyUnit unit = unit_of(sources);
  std::string text =
      fmt::format("{} ({})\n\n", terminal::shown(record.run().name), record.run().id);
  terminal::Table table({{.heading = "node", .align = Align::right},
                         {.heading = "device", .most = 16},
                         {.heading = "label"},
                         {.heading = "readings", .align = Align::right},
                         {.heading = "gaps", .align = Align::right},
                         {.heading = "stored", .align = Align::right},
                         {.heading = "recomputed", .align = Align::right},
                         {.heading = "difference"}});
  for (const Recomputed& one : sources) {
    const auto shown_energy = [&](const std::optional<Joules>& energy) {
      return energy ? unit.text(*energy) : std::string("-");
    };
    table.add({std::to_string(one.node), one.now.description.device,
               std::string(energy::name_of(one.now.description.label)),
               std::to_string(one.readings), std::to_string(one.gaps), shown_energy(one.told),
               shown_energy(one.now.energy), change_of(one, unit)});
  }
  if (table.empty()) return text + "The record has no sensor of energy or power.\n";
  return text + table.text(look) + "\n" + verdict(sources);
}

}  // namespace parajoule::summary
