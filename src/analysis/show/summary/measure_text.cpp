#include "analysis/show/summary/measure_text.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/saving_claim.h"
#include "analysis/run/wording.h"
#include "analysis/show/summary/attempts.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/many_nodes.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/quality.h"
#include "analysis/show/summary/saving_text.h"
#include "analysis/show/summary/training.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

std::string nodes_line(const run::Run& run) {
  const int held = int(run.nodes.size());
  if (held < run.expected_nodes)
    return fmt::format("{} of {}; the records of the others are missing", held, run.expected_nodes);
  if (!run.missing_nodes.empty())
    return fmt::format("{}; the records of {} are missing", held, run.missing_nodes);
  return fmt::format("{} of {}", held, run.expected_nodes);
}

void add_set_in(std::string& text, std::string_view name, std::string_view body,
                std::size_t columns) {
  constexpr std::size_t margin = 13;
  const std::size_t width = std::max<std::size_t>(columns, margin + 20) - margin;
  bool first = true;
  for (const std::string& line : terminal::wrapped(terminal::shown(body), width)) {
    text += fmt::format("{:<{}}{}\n", first ? name : "", margin, line);
    first = false;
  }
}

std::string head(const run::Run& run, std::size_t columns) {
  std::string text;
  add_set_in(text, "command", command_text(run.header.command), columns);
  add_set_in(text, "time", times_text(run) + ", " + status_text(run), columns);
  return text + named_lines_text(job_lines(run), columns) +
         named_lines_text(gpu_lines(run), columns);
}

template <energy::Label label>
void add_total(terminal::Table& table, const run::Run& run,
               const std::optional<energy::Total<label>>& total,
               const std::optional<energy::Total<label>>& above, const terminal::EnergyUnit& unit) {
  std::vector<std::string> cells = {std::string(energy::name_of(label)), "none"};
  if (total) {
    if (!total->partial().empty()) cells[0] += ", partial";
    cells[1] = unit.text(total->energy(), total->uncertainty());
    if (run.command.above_idle)
      cells.push_back(above ? unit.text(above->energy(), above->uncertainty()) : "");
    if (run.wall() > base::Seconds(0))
      cells.push_back(fmt::format("{:.1f} W", (total->energy() / run.wall()).value));
    cells.push_back(fmt::format(
        "{} kWh", terminal::rounded(base::kilowatt_hours(total->energy()),
                                    base::kilowatt_hours(total->uncertainty().whole()))));
    cells.push_back(run::coverage_text(run, label));
  }
  table.add(cells);
}

/// What is wanted most comes first: what does not fit is left out from the right.
std::string totals(const run::Run& run, const terminal::EnergyUnit& unit,
                   const TextOptions& options) {
  std::vector<terminal::Table::Column> columns = {{.heading = "total", .most = 17},
                                                  {.heading = "energy", .align = Align::right}};
  if (run.command.above_idle) columns.push_back({.heading = "above idle", .align = Align::right});
  if (run.wall() > base::Seconds(0))
    columns.push_back({.heading = "mean power", .align = Align::right});
  columns.push_back({.heading = "energy in kWh", .align = Align::right});
  columns.push_back({.heading = "covers"});
  const std::size_t least = run.command.above_idle ? 3 : 2;
  terminal::Table table(std::move(columns));
  const energy::Totals above = run.command.above_idle.value_or(energy::Totals{});
  add_total(table, run, run.whole.totals.measured, above.measured, unit);
  add_total(table, run, run.whole.totals.modelled, above.modelled, unit);
  if (run.whole.totals.simulated)
    add_total(table, run, run.whole.totals.simulated, above.simulated, unit);
  return table.fitting(options.look, options.columns, least);
}

/// Devices that were not metered all the time, so that a total is a part of what was drawn. Missing
/// nodes have a line of their own.
std::vector<std::string> partial(const run::Run& run) {
  const energy::Totals& totals = run.whole.totals;
  std::vector<std::string> devices;
  const auto add = [&](const auto& total) {
    if (!total) return;
    for (std::size_t place = 0; std::string& text : total->partial())
      if (total->partial_devices()[place++].name != run.missing_nodes)
        devices.push_back(std::move(text));
  };
  add(totals.measured);
  add(totals.modelled);
  add(totals.simulated);
  return devices;
}

std::string device_hours(const run::Run& run) {
  if (!run.whole.figures) return {};
  const auto of = [](std::string_view label, const std::optional<energy::Intensity>& intensity) {
    return intensity ? fmt::format(", {} {} kWh per device hour", label,
                                   terminal::rounded(intensity->kilowatt_hours_per_device_hour))
                     : std::string();
  };
  return fmt::format("{} accelerators, {} device hours{}{}", run.accelerators,
                     terminal::rounded(run.whole.figures->device_hours),
                     of("measured", run.whole.figures->measured),
                     of("modelled", run.whole.figures->modelled));
}

std::string notes(const run::Run& run, std::size_t columns) {
  std::string text;
  for (const std::string& doubt : run::doubts_about(run))
    add_set_in(text, "warning", doubt, columns);
  return text + named_lines_text(note_lines(run), columns);
}

/// Meters of whole nodes, and what they have over the parts.
std::string wholes_of(const run::Run& run, terminal::Look look) {
  std::vector<energy::NodeAccount> nodes = run.accounts();
  for (energy::NodeAccount& shown : nodes) {
    for (energy::Whole& whole : shown.wholes) {  // which are not among the devices
      const std::vector<std::string>& own = shown.sources[whole.source].remarks;
      whole.remarks.insert(whole.remarks.begin(), own.begin(), own.end());
    }
  }
  return wholes_text(nodes, look);
}

std::string each_device(const run::Run& run, const TextOptions& options) {
  const std::string wholes = wholes_of(run, options.look);
  return devices_text(run, run::unit_of(run), options) +
         (wholes.empty() ? "" : "\nwhole nodes, not added to the totals above\n" + wholes);
}

}  // namespace

const std::string_view uncertainty_defined =
    "half of a 95 % interval; for modelled energy only an assumed range, which a real processor "
    "may exceed. `repeats` (counter steps, times of reading, noise) is random and "
    "averages out. `bias` is a systematic error of the sensor type or the model; repeating runs "
    "does not reduce it.";

std::string named_lines_text(const std::vector<NamedLine>& lines, std::size_t columns) {
  std::string text;
  for (const NamedLine& line : lines)
    if (!line.text.empty()) add_set_in(text, line.name, line.text, columns);
  return text;
}

std::string status_text(const run::Run& run) {
  if (run.command.status) {
    const auto signal = run.command.signal;
    return signal ? fmt::format("killed by signal {} (status {})", *signal, *run.command.status)
                  : fmt::format("status {}", *run.command.status);
  }
  if (run.standing == store::Standing::running) return "still running";
  if (run.standing == store::Standing::unknown)
    return "still running on another machine, or killed there";
  return "the meter was killed before the command ended";
}

std::string times_text(const run::Run& run) {
  std::string text = fmt::format("{} wall", terminal::spoken(run.wall()));
  if (run.command.cpu) {
    text += fmt::format(", {} CPU", terminal::spoken(*run.command.cpu));
    if (run.wall() > base::Seconds(0))
      text += fmt::format(" ({:.2f} processors busy)", *run.command.cpu / run.wall());
  }
  return text;
}

std::vector<NamedLine> job_lines(const run::Run& run) {
  std::vector<NamedLine> lines;
  if (run.expected_nodes > 1) lines.push_back({"nodes", nodes_line(run)});
  if (run.sample) lines.push_back({"sample", run::sample_text(run)});
  if (const auto cap = run.command.power_cap)
    lines.push_back({"power cap", fmt::format("{} W for each GPU", cap->value)});
  if (const auto joules = run.command.slurm_energy)
    lines.push_back(
        {"Slurm", "ConsumedEnergy " + fmt::to_string(joules->value) +
                      " J: Slurm's value for whole nodes, not part of the totals here"});
  return lines;
}

std::string measure_text(const run::Run& run, const TextOptions& options) {
  const terminal::EnergyUnit unit = run::unit_of(run);
  const terminal::Look look = options.look;
  const std::size_t columns = options.columns;
  std::string text =
      terminal::rule_text("parajoule measure", std::min<std::size_t>(columns, 78), look);
  text += head(run, columns) + "\n" + totals(run, unit, options);
  const auto add = [&](std::string& to, std::string_view name, const std::string& line) {
    if (!line.empty()) add_set_in(to, name, line, columns);
  };
  if (const auto devices = partial(run); !devices.empty())
    add(text, "partial",
        fmt::format("metered for a part of the time only: {}", first_few(run, devices)));
  if (const auto parts = unmetered_parts(run); !parts.empty())
    add(text, "not counted",
        fmt::format("neither measured nor modelled: {}", first_few(run, parts)));
  for (const NamedLine& line : saving_lines(run::saving_proof(run)))
    add(text, line.name, line.text);
  add(text, "hint", saving_hint(run));
  add(text, "devices", device_hours(run));
  for (const std::string& line : converted(run)) add(text, "", line);
  add(text, "last score", last_scores_line(run.job, SIZE_MAX));
  const auto [work, speed, per_work, utilisation, slow, warm_up] = training_lines(run);
  for (const std::string& part :
       {attempts_table(run, look, columns) + named_lines_text(attempt_lines(run), columns),
        named_lines_text(finding_lines(run), columns),
        activities_table(run, look, columns) +
            named_lines_text({work, speed, warm_up, per_work, utilisation, slow}, columns),
        lines_table(run, look, columns)})
    if (!part.empty()) text += "\n" + part;
  text +=
      "\n" + (run::has_many_nodes(run) ? many_nodes_text(run, options) : each_device(run, options));
  const std::string regions = regions_text(run, unit, options);
  if (!regions.empty()) text += "\n" + regions;
  text += "\n" + notes(run, columns);
  std::string small;
  for (const std::string& reason : unmetered_reasons(run)) add(small, "not read", reason);
  for (const std::string& cost : run.metering_cost) {
    add(small, "meter", cost);
    if (run::has_many_nodes(run)) break;
  }
  add(small, "±", std::string(uncertainty_defined));
  text += terminal::dim(small, look);
  add(text, "again", options.show_again);
  return text;
}

}  // namespace parajoule::summary
