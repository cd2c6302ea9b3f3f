// Did the runs take what was predicted for them? Planned runs, and steps that were rehearsed.

#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"

namespace parajoule::report {
namespace {

/// "48.1 (44.3 to 67.0)"
std::string with_interval(const Predicted& number, const Unit& unit) {
  const std::string value = to_digits(in(unit, number.value), 3);
  const std::size_t point = value.find('.');
  const int decimals = point == value.npos ? 0 : int(value.size() - point - 1);
  return fmt::format("{} ({:.{}f} to {:.{}f})", value, in(unit, number.low), decimals,
                     in(unit, number.high), decimals);
}

Cell percent_cell(double percent) {
  constexpr double half_unit = 0.05;
  Cell cell = cell_of(percent, half_unit);
  if (percent > 0) cell.text = "+" + cell.text;
  return cell;
}

/// A column that programs need, and another that a person reads.
Column for_programs(std::string name) { return {.heading = name, .csv = name, .aside = true}; }
Column for_people(std::string heading) { return {.heading = std::move(heading), .csv = {}}; }

/// `name`: minutes, kwh.
void add_columns(const std::string& what, const Unit& unit, const std::string& name, Table& table) {
  for (Column& column :
       std::vector<Column>{for_people(fmt::format("{} predicted, {}", what, unit.name)),
                           for_programs("predicted_" + name),
                           for_programs("predicted_" + name + "_low"),
                           for_programs("predicted_" + name + "_high"),
                           {fmt::format("{} taken, {}", what, unit.name), name},
                           {"difference, %", name + "_difference_percent"},
                           for_programs(name + "_interval_held")})
    table.columns.push_back(std::move(column));
}

void add_cells(const std::optional<Predicted>& number, const Unit& unit, std::vector<Cell>& cells) {
  constexpr std::size_t columns = 7;
  if (!number) return cells.resize(cells.size() + columns, {"-"});
  for (Cell& cell : std::vector<Cell>{{with_interval(*number, unit)},
                                      cell_of(in(unit, number->value)),
                                      cell_of(in(unit, number->low)),
                                      cell_of(in(unit, number->high)),
                                      cell_of(in(unit, number->measured)),
                                      percent_cell(number->difference_percent),
                                      {number->held ? "yes" : "no"}})
    cells.push_back(std::move(cell));
}

std::string held_text(const PlannedRun& run) {
  if (!run.kwh) return run.minutes.held ? "time" : "none";
  if (run.minutes.held) return run.kwh->held ? "both" : "time";
  return run.kwh->held ? "energy" : "none";
}

std::string verdict_on_one(const PlannedRun& run) {
  const bool time = run.minutes.held;
  if (!run.kwh)
    return time ? "The run took as long as predicted."
                : "The time of the run was not as predicted.";
  const bool energy = run.kwh->held;
  if (time && energy) return "The run took as long as predicted, and as much energy.";
  if (!time && !energy) return "Neither the time nor the energy of the run was as predicted.";
  return fmt::format("The {} of the run was as predicted, but not its {}.",
                     time ? "time" : "energy", time ? "energy" : "time");
}

/// How many intervals held.
std::string verdict_on(const std::vector<PlannedRun>& runs) {
  if (runs.size() == 1) return verdict_on_one(runs.front());
  std::size_t time = 0, energy = 0, metered = 0;
  for (const PlannedRun& run : runs) {
    time += run.minutes.held;
    metered += run.kwh.has_value();
    energy += run.kwh && run.kwh->held;
  }
  const std::string text =
      fmt::format("{} of {} runs took as long as predicted", time, runs.size());
  if (metered == 0) return text + ".";
  return text + fmt::format(", and {} of {} as much energy.", energy, metered);
}

void add_planned(const Request& request, Section& section) {
  Table table{.id = "predictions", .title = "Predicted and measured", .columns = {{"run", "run"}}};
  add_columns("time", request.units.time, "minutes", table);
  add_columns("energy", request.units.energy, "kwh", table);
  table.columns.push_back(for_people("intervals that held"));
  const auto names = names_by_run(request);
  for (const PlannedRun& run : request.predictions.runs) {
    std::vector<Cell> cells = {{name_in(names, run.run)}};
    add_cells(run.minutes, request.units.time, cells);
    add_cells(run.kwh, request.units.energy, cells);
    cells.push_back({held_text(run)});
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "`parajoule plan` predicted these runs from small ones. In brackets is the 95 % interval: 95 "
      "of 100 runs should lie in theirs. A positive difference means that the run took less than "
      "predicted."};
  section.parts.emplace_back(std::move(table));
}

void add_rehearsed(const Request& request, Section& section) {
  Table table{.id = "rehearsals",
              .title = "A step, as it was rehearsed and measured",
              .columns = {{"run", "run"},
                          {"rehearsed for", "machine"},
                          {"simulated, s", "simulated_seconds"},
                          {"measured, s", "seconds"},
                          {"difference, %", "difference_percent"}}};
  const auto names = names_by_run(request);
  for (const RehearsedStep& step : request.predictions.steps)
    table.rows.push_back({{name_in(names, step.run)},
                          {step.machine},
                          cell_of(step.simulated),
                          cell_of(step.measured),
                          percent_cell(step.difference_percent)});
  table.notes = {
      "Rehearsals with the settings of a run. They simulate its steps alone, without loading data, "
      "evaluations and checkpoints, and have no intervals."};
  section.parts.emplace_back(std::move(table));
}

}  // namespace

void add_predictions(const Request& request, Page& page) {
  const Predictions& predictions = request.predictions;
  Section section{.id = "predictions", .title = "Were the predictions right?"};
  if (!predictions.runs.empty()) {
    section.say(verdict_on(predictions.runs));
    page.supported.push_back(verdict_on(predictions.runs));
    add_planned(request, section);
  }
  if (!predictions.steps.empty()) add_rehearsed(request, section);
  if (!section.parts.empty()) page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
