#include "analysis/show/summary/told.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/run_sum.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/saving_text.h"
#include "base/error.h"
#include "base/json.h"
#include "metering/measure/joined_record.h"
#include "metering/store/folder.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::summary {
namespace {

using base::Joules;
using Align = terminal::Table::Align;
using Recomputed = run::RecomputedSource;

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

/// The sources of a sample have other numbers than in the whole record, and so have those of parts
/// once a missing one arrives.
std::vector<store::Setting> told_settings(const run::Run& run) {
  if (run.sample || (!run.missing_nodes.empty() && !store::parts_of(run.file).empty())) return {};
  std::vector<store::Setting> told = run::told_energies(run);
  if (const auto proof = saver::proof_in(run.settings, run.accounts()))
    told.push_back({run::told_saving_key, base::json_text(saving_json(proof)), "told"});
  return told;
}

}  // namespace

SavingVerdict verdict_on(const run::RecomputedSaving& saving) {
  const auto &proof = saving.from_readings, &stored = saving.from_windows;
  SavingVerdict again{.text = "\n", .is_damaged = stored && stored->damaged > 0};
  if (const auto& told = saving.told) {
    again.differs = !same_claim(base::parse_json(*told), saving_json(proof)) ||
                    !same_claim(base::parse_json(*told), saving_json(stored));
    again.text += again.differs
                      ? "The windows and readings do not give the saving that was reported:\n"
                      : "The windows and readings give the saving that was reported:\n";
  }
  for (const NamedLine& line : saving_lines(proof))
    again.text += fmt::format("{:<13}{}\n", line.name, line.text);
  if (saving.thinned_from)
    again.text +=
        fmt::format("Windows after {:g} s were not checked, because later readings are thinned.\n",
                    saving.thinned_from->count());
  if (proof && proof->summed_rounds > 0)
    again.text += fmt::format(
        "The last {} of {} rounds were not checked, because the record has only their sums.\n",
        proof->summed_rounds, proof->rounds);
  if (saving.lacks_nodes)
    again.text += "The energy of other nodes was not checked; merge their records first.\n";
  return again;
}

void keep_told(run::Run run) {
  const std::filesystem::path file = run.file;
  std::vector<store::Setting> told = told_settings(run);
  std::string sum = run::run_sum_data(std::move(run));
  if (!told.empty() || !sum.empty()) measure::add_settings(file, std::move(told), std::move(sum));
}

std::string keep_told(const std::filesystem::path& file) {
  try {
    keep_told(run::load_run(file));
    return {};
  } catch (const base::Error& error) {
    return fmt::format("cannot save the energies in the record: {}", error.what());
  }
}

Recount recount_of(std::span<const Recomputed> sources) {
  if (std::ranges::none_of(sources, [](const Recomputed& one) { return one.told.has_value(); }))
    return Recount::unknown;
  return std::ranges::any_of(sources, &Recomputed::differs) ? Recount::differs : Recount::same;
}

std::string recomputed_text(const run::Recomputation& recomputation, terminal::Look look) {
  const auto& [header, sources, saving] = recomputation;
  const terminal::EnergyUnit unit = unit_of(sources);
  std::string text = fmt::format("{} ({})\n\n", terminal::shown(header.name), header.id);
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
