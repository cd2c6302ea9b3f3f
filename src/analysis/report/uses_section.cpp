// Where the energy went: all runs in one table, the first of each configuration in one of its own.

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "analysis/report/advice.h"
#include "analysis/report/decimal.h"
#include "analysis/report/sections.h"
#include "analysis/report/words.h"

namespace parajoule::report {
namespace {

constexpr std::size_t most_runs = 30;
constexpr std::size_t most_changes = 3;

/// Watt hours, to a hundred-thousandth of what the run took.
Cell wh(base::Joules energy, base::Joules total) {
  return cell_of(energy.value / 3600, energy.value == 0 ? 0 : total.value / 3600 / 1e5);
}
std::string percent(double part) { return fmt::format("{:.1f}", 100 * part); }

Table table_of(const RunUses& run, std::size_t number, const std::set<std::string>& worth) {
  const Uses& uses = run.uses;
  Table table{.id = fmt::format("uses-{}", number + 1),
              .title = fmt::format("{}, energy {}", run.run, run.label),
              .columns = {{"used for", "use"},
                          {"Wh", "wh"},
                          {"%", "percent"},
                          {"saved without it, Wh", "saving_wh"}}};
  const auto row = [&](const Use& use) {
    table.rows.push_back({{use.name},
                          wh(use.energy, uses.total),
                          {percent(use.energy / uses.total)},
                          use.if_removed ? wh(*use.if_removed, uses.total) : Cell{"-"}});
  };
  for (const Use& use : uses.uses) row(use);
  row({"total", uses.total});
  for (const Suggestion& suggestion : uses.suggestions)
    if (worth.contains(suggestion.use))
      table.notes.push_back(fmt::format(
          "{} That would save {} Wh.", suggestion.change,
          supported(suggestion.saving.value / 3600, 0, suggestion.half_width.value / 3600)));
  return table;
}

std::string percent_column(const Use& use) {
  std::string csv = use.name + "_percent";
  std::ranges::replace(csv, ' ', '_');
  std::ranges::replace(csv, '-', '_');
  return csv;
}

Table all_runs(const std::vector<RunUses>& runs) {
  Table table{.id = "uses",
              .title = "What each run used its energy for, in %",
              .columns = {{"run", "run"}, {"energy", "label"}, {"Wh", "wh"}},
              .aside = true};
  for (const Use& use : runs.front().uses.uses)
    table.columns.push_back({use.name, percent_column(use)});
  for (const RunUses& run : runs) {
    std::vector<Cell> cells = {{run.run}, {run.label}, {supported(run.uses.total.value / 3600, 0)}};
    for (const Use& use : run.uses.uses) cells.push_back({percent(use.energy / run.uses.total)});
    table.rows.push_back(std::move(cells));
  }
  return table;
}

/// The same for a person: a row a configuration, the mean of its runs.
Table by_configuration(const Request& request) {
  const auto names = names_by_run(request);
  std::vector<std::string> order;
  std::map<std::string, std::vector<const RunUses*>> runs;
  for (const RunUses& run : request.uses) {
    const std::string name = name_in(names, run.run);
    if (!runs.contains(name)) order.push_back(name);
    runs[name].push_back(&run);
  }
  Table table{.id = "uses-by-configuration",
              .title = "What the energy was used for, in %",
              .columns = {{"run", "run"}}};
  const std::vector<Use>& uses = request.uses.front().uses.uses;
  for (const Use& use : uses) table.columns.push_back({use.name, percent_column(use)});
  for (const std::string& name : order) {
    std::vector<Cell> cells = {{name}};
    for (std::size_t i = 0; i < uses.size(); ++i) {
      double part = 0;
      for (const RunUses* run : runs[name]) part += run->uses.uses[i].energy / run->uses.total;
      cells.push_back({percent(part / double(runs[name].size()))});
    }
    table.rows.push_back(std::move(cells));
  }
  return table;
}

/// What one change would spare in all runs that it was suggested for.
struct Change {
  std::string what;
  base::Joules saving = {};
  base::Joules half_width = {};  ///< biases are common, so they add
  int runs = 0;
};

/// The largest first.
std::vector<Change> changes_of(const std::vector<RunUses>& runs,
                               const std::set<std::string>& worth) {
  std::map<std::string, Change> found;
  for (const RunUses& run : runs)
    for (const Suggestion& suggestion : run.uses.suggestions) {
      if (!worth.contains(suggestion.use)) continue;
      Change& change = found[suggestion.use];
      change.what = suggestion.change;
      change.saving += suggestion.saving;
      change.half_width += suggestion.half_width;
      ++change.runs;
    }
  std::vector<Change> changes;
  for (auto& [use, change] : found) changes.push_back(std::move(change));
  std::ranges::stable_sort(changes, std::greater<>(), &Change::saving);
  if (changes.size() > most_changes) changes.resize(most_changes);
  return changes;
}

std::string text_of(const Change& change, base::Joules total, const Unit& unit) {
  const auto number = [&](base::Joules energy) { return in(unit, base::kilowatt_hours(energy)); };
  return fmt::format("That could save {} of {} {}",
                     supported(number(change.saving), 0, number(change.half_width)),
                     to_digits(number(total), 3), unit.name);
}

}  // namespace

void add_uses(const Request& request, Page& page) {
  if (request.uses.empty()) return;
  Section section{.id = "uses", .title = "Where did the energy go?"};
  const std::set<std::string> worth = worth_changing(request.uses);
  base::Joules total = {};
  for (const RunUses& run : request.uses) total += run.uses.total;
  for (const Change& change : changes_of(request.uses, worth))
    page.supported.push_back(
        fmt::format("{} {}.", change.what, text_of(change, total, request.units.energy)));
  section.parts.emplace_back(all_runs(request.uses));
  const bool single = request.uses.size() == 1;
  if (!single) section.parts.emplace_back(by_configuration(request));
  std::size_t shown = 0;
  for (const RunUses& run : request.uses)
    if (run.first && shown < most_runs) {
      Table table = table_of(run, shown++, worth);
      table.aside = !single;
      section.parts.emplace_back(std::move(table));
    }
  section.say(
      "The power at each moment is divided equally among the ranks that train, and each part is "
      "assigned to the phase that its rank is in.");
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
