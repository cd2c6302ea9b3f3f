#include "analysis/show/summary/runs_list.h"

#include <algorithm>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "analysis/show/summary/energy_text.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

constexpr std::size_t name_columns = 17;  // what the other columns leave of a hundred
constexpr std::size_t narrow_name_columns = 10;
constexpr std::size_t least_columns = 3;  // of the narrow table: run, name, state

std::string energy_cell(const run::RunSum& run, energy::Label label) {
  const auto energy = std::ranges::find(run.energies, label, &run::RunSum::Energy::label);
  if (energy == run.energies.end()) return "-";
  return (energy->is_partial ? ">" : "") + terminal::watt_hours(energy->total.energy);
}

struct Row {
  std::string id, started, name, state, epochs, error, time, measured, modelled, simulated;
};

Row row_of(const run::RunSum& run) {
  return {run.id,
          terminal::spoken_utc(run.started_utc).substr(0, 16),
          run.name,
          run.state(),
          run.epochs > 0 ? std::to_string(run.epochs) : "-",
          run.top1_error ? fmt::format("{:.2f} %", 100 * *run.top1_error) : "-",
          terminal::clock(run.wall),
          energy_cell(run, energy::Label::measured),
          energy_cell(run, energy::Label::modelled),
          energy_cell(run, energy::Label::simulated)};
}

struct ListColumn {
  terminal::Table::Column column;
  std::string Row::* cell;
  bool is_wide = false;  ///< A narrow terminal lacks it.
};

std::vector<ListColumn> columns_with(const std::vector<ListColumn>& energies) {
  std::vector<ListColumn> columns = {{{.heading = "run", .most = 8}, &Row::id},
                                     {{"started (UTC)"}, &Row::started, true},
                                     {{.heading = "name", .most = name_columns}, &Row::name},
                                     {{"state"}, &Row::state},
                                     {{"epochs", Align::right}, &Row::epochs, true},
                                     {{"error", Align::right}, &Row::error, true},
                                     {{"time", Align::right}, &Row::time}};
  columns.insert(columns.end(), energies.begin(), energies.end());
  return columns;
}

/// Only the trainer's runs have epochs and errors, so most lists need no columns for them.
terminal::Table list_table(const std::vector<Row>& rows, std::vector<ListColumn> columns) {
  std::erase_if(columns, [&](const ListColumn& column) {
    return (column.cell == &Row::epochs || column.cell == &Row::error) &&
           std::ranges::count(rows, "-", column.cell) == std::ssize(rows);
  });
  std::vector<terminal::Table::Column> headings;
  for (const ListColumn& column : columns) headings.push_back(column.column);
  terminal::Table table(headings);
  for (const Row& row : rows) {
    std::vector<std::string> cells;
    for (const ListColumn& column : columns) cells.push_back(row.*column.cell);
    table.add(cells);
  }
  return table;
}

/// What still does not fit is left out from the right.
std::string narrow_text(const std::vector<Row>& rows, std::vector<ListColumn> columns,
                        terminal::Look look, std::size_t width) {
  std::erase_if(columns, [](const ListColumn& column) { return column.is_wide; });
  std::ranges::find(columns, &Row::name, &ListColumn::cell)->column.most = narrow_name_columns;
  return list_table(rows, std::move(columns)).fitting(look, width, least_columns);
}

}  // namespace

std::string list_text(const run::Selection& selection, terminal::Look look, std::size_t columns) {
  std::map<std::string, std::vector<Row>> tables;  // Simulated trainings stand under their basis.
  std::string unreadable;
  std::vector<std::string> lacking;
  for (const run::RunSum& run : selection.runs) {
    if (!run.missing_nodes.empty())
      lacking.push_back(fmt::format("{}: the energy lacks {}", run.id, run.missing_nodes));
    tables[run.simulated_training].push_back(row_of(run));
  }
  for (const std::string& why : selection.unreadable) unreadable += indented(why);
  if (tables.empty()) return unreadable;
  const auto real = columns_with(
      {{{"measured", Align::right}, &Row::measured}, {{"modelled", Align::right}, &Row::modelled}});
  const auto simulated = columns_with({{{"simulated", Align::right}, &Row::simulated}});
  std::string text;
  const auto say = [&](const std::string& words) {
    for (const std::string& line : terminal::wrapped(words, columns)) text += line + "\n";
  };
  bool wide = true;
  for (const auto& [basis, rows] : tables) {
    if (!text.empty()) text += '\n';
    if (!basis.empty()) say(terminal::shown(basis));
    const auto& shown = basis.empty() ? real : simulated;
    const terminal::Table table = list_table(rows, shown);
    wide = wide && (columns >= most_columns || table.across() <= columns);
    text += wide ? table.text(look) : narrow_text(rows, shown, look, columns);
  }
  const bool has_errors = std::ranges::any_of(
      selection.runs, [](const run::RunSum& run) { return run.top1_error.has_value(); });
  if (wide)
    say(has_errors ? "error: top-1 error after the last epoch; energies in Wh" : "energies in Wh");
  else
    say("energies in Wh; a wider terminal shows more columns");
  std::ranges::for_each(lacking, say);
  return text + (unreadable.empty() ? "" : "\n" + unreadable);
}

}  // namespace parajoule::summary
