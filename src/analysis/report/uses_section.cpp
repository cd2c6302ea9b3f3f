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

/// Only pipelines have the last use.
const std::vector<Use>& every_use(const std::vector<RunUses>& runs) {
  return std::ranges::max_element(runs, {}, [](const RunUses& run) { return run.uses.uses.size(); })
      ->uses.uses;
}

Table all_runs(const std::vector<RunUses>& runs) {
  Table table{.id = "uses",
              .title = "What each run used its energy for, in %",
              .columns = {{"run", "run"}, {"energy", "label"}, {"Wh", "wh"}},
              .aside = true};
  for (const Use& use : every_use(runs)) table.columns.push_back({use.name, percent_column(use)});
  for (const RunUses& run : runs) {
    std::vector<Cell> cells = {{run.run}, {run.label}, {supported(run.uses.total.value / 3600, 0)}};
    for (const Use& use : run.uses.uses) cells.push_back({percent(use.energy / run.uses.total)});
    cells.resize(table.columns.size(), {percent(0)});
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
  const std::vector<Use>& uses = every_use(request.uses);
  for (const Use& use : uses) table.columns.push_back({use.name, percent_column(use)});
  for (const std::string& name : order) {
    std::vector<Cell> cells = {{name}};
    for (std::size_t i = 0; i < uses.size(); ++i) {
      double part = 0;
      for (const RunUses* run : runs[name])
        if (i < run->uses.uses.size()) part += run->uses.uses[i].energy / run->uses.total;
      cells.push_back({percent(part / double(runs[name].size()))});
    }
    table.rows.push_back(std::move(cells));
  }
  return table;
}

/// What one change would save in a mean run of one series.
struct Change {
  std::string series;
  Suggestion mean;
  base::Joules total = {};
};

Change mean_change(const std::string& series, const std::vector<RunUses>& runs,
                   const std::string& use) {
  Change change{series, {use, "", {}, {}}};
  const double share = 1 / double(runs.size());
  for (const RunUses& run : runs) {
    change.total += run.uses.total * share;
    const auto own = std::ranges::find(run.uses.suggestions, use, &Suggestion::use);
    if (own == run.uses.suggestions.end()) continue;
    change.mean.change = own->change;
    change.mean.saving += own->saving * share;
  }
  return change;
}

/// Each series is judged by its own runs. The largest saving comes first.
std::vector<Change> changes_of(const std::map<std::string, std::vector<RunUses>>& all) {
  std::vector<Change> changes;
  for (const auto& [series, runs] : all)
    for (const std::string& use : worth_changing(runs, int(all.size())))
      changes.push_back(mean_change(series, runs, use));
  std::ranges::stable_sort(changes, std::greater<>(),
                           [](const Change& one) { return one.mean.saving; });
  return changes;
}

Table advice_table(const std::vector<Change>& changes) {
  Table table{.id = "advice",
              .title = "What could be saved in a run",
              .columns = {{"run", "run"},
                          {.heading = "used for", .csv = "use", .aside = true},
                          {"at most, Wh", "saving_wh"},
                          {"of, Wh", "wh"},
                          {"how", "change"}},
              .notes = {"Without a straggler, a run saves both the others' waiting and the "
                        "straggler's own extra time."}};
  for (const auto& [series, mean, total] : changes)
    table.rows.push_back(
        {{series}, {mean.use}, wh(mean.saving, total), wh(total, total), {mean.change}});
  std::ranges::stable_sort(table.rows, {}, [](const auto& row) { return row[0].text; });
  return table;
}

/// One sentence for each of the largest changes, with the series that it helps.
void advise(const std::vector<Change>& changes, std::size_t series, const Unit& unit, Page& page) {
  const auto number = [&](base::Joules energy) {
    return to_digits(in(unit, base::kilowatt_hours(energy)), 2);
  };
  std::vector<std::string> order;
  std::map<std::string, std::vector<std::string>> savings;
  for (const auto& [name, mean, total] : changes) {
    if (!savings.contains(mean.change)) order.push_back(mean.change);
    savings[mean.change].push_back(fmt::format("{} of {} {}{}", number(mean.saving), number(total),
                                               unit.name, series > 1 ? " with " + name : ""));
  }
  order.resize(std::min(order.size(), most_changes));
  for (const std::string& change : order)
    page.supported.push_back(
        fmt::format("{} A run could save up to {}.", change, list_text(savings[change])));
}

}  // namespace

void add_uses(const Request& request, Page& page) {
  if (request.uses.empty()) return;
  Section section{.id = "uses", .title = "Where did the energy go?"};
  const auto series = names_by_run(request, &NamedPoint::series);
  std::map<std::string, std::vector<RunUses>> by_series;
  for (const RunUses& run : request.uses) by_series[name_in(series, run.run)].push_back(run);
  const std::vector<Change> changes = changes_of(by_series);
  advise(changes, by_series.size(), request.units.energy, page);
  std::map<std::string, std::set<std::string>> worth;
  for (const Change& change : changes) worth[change.series].insert(change.mean.use);
  section.parts.emplace_back(all_runs(request.uses));
  const bool single = request.uses.size() == 1;
  if (!single) section.parts.emplace_back(by_configuration(request));
  std::size_t shown = 0;
  for (const RunUses& run : request.uses)
    if (run.first && shown < most_runs) {
      Table table = table_of(run, shown++, worth[name_in(series, run.run)]);
      table.aside = !single;
      section.parts.emplace_back(std::move(table));
    }
  section.say(
      "The power at each moment is divided equally among the ranks that train, and each part is "
      "assigned to the phase that its rank is in.");
  if (std::ranges::any_of(request.ranks,
                          [](const RunRanks& run) { return !run.stages.label.empty(); }))
    section.say("With stages, each node's power is divided among its own ranks.");
  Table advice = advice_table(changes);
  advice.aside = by_series.size() == 1 || changes.empty();
  section.parts.emplace_back(std::move(advice));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
