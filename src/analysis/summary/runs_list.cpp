#include "analysis/summary/runs_list.h"

#include <cstdlib>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/run.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/summary.h"
#include "base/error.h"
#include "metering/measure/joined_record.h"
#include "metering/store/reader.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

constexpr std::size_t name_columns = 17;  // what the other columns leave of a hundred
constexpr std::size_t narrow_name_columns = 10;
constexpr std::size_t least_columns = 3;  // of the narrow table: run, name, state

/// The top-1 error on the validation set, or of the last set there is.
std::string error_text(const run::Run& run) {
  std::optional<double> error;
  bool validation = false;
  for (const run::Score& score : run.scores) {
    if (score.metric != "top1_error" || validation) continue;
    error = score.value;
    validation = score.set == "validation";
  }
  return error ? fmt::format("{:.2f} %", 100 * *error) : "-";
}

std::string state_of(const run::Run& run) {
  const bool rehearsed =
      run.header.kind == store::Kind::rehearsal && run.standing == store::Standing::done;
  return rehearsed ? "simulated" : std::string(store::word_for(run.standing));
}

template <energy::Label label>
std::string energy_cell(const std::optional<energy::Total<label>>& total) {
  return total ? terminal::watt_hours(total->energy()) : "-";
}

struct Row {
  std::string id, started, name, state, epochs, error, time, measured, modelled;
};

Row row_of(const run::Run& run) {
  return {run.header.id,
          terminal::spoken_utc(run.header.started_utc).substr(0, 16),
          run.header.name,
          state_of(run),
          std::to_string(run.epochs),
          error_text(run),
          terminal::clock(run.wall()),
          energy_cell(run.whole.totals.measured),
          energy_cell(run.whole.totals.modelled)};
}

terminal::Table wide_table(const std::vector<Row>& rows) {
  terminal::Table table({{.heading = "run", .most = 8},
                         {.heading = "started (UTC)"},
                         {.heading = "name", .most = name_columns},
                         {.heading = "state"},
                         {.heading = "epochs", .align = Align::right},
                         {.heading = "error", .align = Align::right},
                         {.heading = "time", .align = Align::right},
                         {.heading = "measured", .align = Align::right},
                         {.heading = "modelled", .align = Align::right}});
  for (const Row& row : rows)
    table.add({row.id, row.started, row.name, row.state, row.epochs, row.error, row.time,
               row.measured, row.modelled});
  return table;
}

/// Without what `runs show` tells soonest; what still does not fit is left out from the right.
terminal::Table narrow_table(const std::vector<Row>& rows) {
  terminal::Table table({{.heading = "run", .most = 8},
                         {.heading = "name", .most = narrow_name_columns},
                         {.heading = "state"},
                         {.heading = "time", .align = Align::right},
                         {.heading = "measured", .align = Align::right},
                         {.heading = "modelled", .align = Align::right}});
  for (const Row& row : rows)
    table.add({row.id, row.name, row.state, row.time, row.measured, row.modelled});
  return table;
}

}  // namespace

std::string list_text(std::span<const std::filesystem::path> records, terminal::Look look,
                      std::size_t columns) {
  std::vector<Row> rows;
  std::string unreadable;
  for (const std::filesystem::path& file : records) {
    try {
      rows.push_back(row_of(run::load_totals(measure::open_record(file))));
    } catch (const base::Error& error) {
      unreadable += indented(error.what());
    }
  }
  if (rows.empty()) return unreadable;
  const bool wide = columns >= most_columns || wide_table(rows).across() <= columns;
  std::string text =
      wide ? wide_table(rows).text(look) : narrow_table(rows).fitting(look, columns, least_columns);
  const std::string legend = wide ? "error: top-1 error after the last epoch; energies in Wh"
                                  : "energies in Wh; a wider terminal shows more columns";
  for (const std::string& line : terminal::wrapped(legend, columns)) text += line + "\n";
  return text + (unreadable.empty() ? "" : "\n" + unreadable);
}

}  // namespace parajoule::summary
