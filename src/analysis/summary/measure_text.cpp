#include "analysis/summary/measure_text.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/summary/energy_text.h"
#include "analysis/summary/measure_parts.h"
#include "analysis/summary/saving_text.h"
#include "analysis/summary/training.h"
#include "metering/store/tables.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

std::string nodes_line(const measure::Account& account) {
  const int held = int(account.nodes.size());
  if (held < account.expected_nodes)
    return fmt::format("{} of {}; the records of the others are missing", held,
                       account.expected_nodes);
  return fmt::format("{} of {}", held, account.expected_nodes);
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

std::string head(const measure::Account& account, std::size_t columns) {
  std::string text;
  add_set_in(text, "command", command_text(account.run.command), columns);
  add_set_in(text, "time", times_text(account) + ", " + status_text(account), columns);
  for (const NamedLine& line : job_lines(account)) add_set_in(text, line.name, line.text, columns);
  return text;
}

template <energy::Label label>
void add_total(terminal::Table& table, const measure::Account& account,
               const std::optional<energy::Total<label>>& total,
               const std::optional<energy::Total<label>>& above, const terminal::EnergyUnit& unit) {
  std::vector<std::string> cells = {std::string(energy::name_of(label)), "none"};
  if (total) {
    if (!total->partial().empty()) cells[0] += ", partial";
    cells[1] = unit.text(total->energy(), total->uncertainty());
    if (account.above)
      cells.push_back(above ? unit.text(above->energy(), above->uncertainty()) : "");
    if (account.wall > base::Seconds(0))
      cells.push_back(fmt::format("{:.1f} W", (total->energy() / account.wall).value));
    cells.push_back(fmt::format(
        "{} kWh", terminal::rounded(base::kilowatt_hours(total->energy()),
                                    base::kilowatt_hours(total->uncertainty().whole()))));
  }
  table.add(cells);
}

/// What is wanted most comes first: what does not fit is left out from the right.
std::string totals(const measure::Account& account, const terminal::EnergyUnit& unit,
                   const TextOptions& options) {
  std::vector<terminal::Table::Column> columns = {{.heading = "total", .most = 17},
                                                  {.heading = "energy", .align = Align::right}};
  if (account.above) columns.push_back({.heading = "above idle", .align = Align::right});
  if (account.wall > base::Seconds(0))
    columns.push_back({.heading = "mean power", .align = Align::right});
  columns.push_back({.heading = "energy in kWh", .align = Align::right});
  const std::size_t least = account.above ? 3 : 2;
  terminal::Table table(std::move(columns));
  const energy::Totals above = account.above.value_or(energy::Totals{});
  add_total(table, account, account.totals.measured, above.measured, unit);
  add_total(table, account, account.totals.modelled, above.modelled, unit);
  if (account.totals.simulated)
    add_total(table, account, account.totals.simulated, above.simulated, unit);
  return table.fitting(options.look, options.columns, least);
}

/// Devices that were not metered all the time, so that a total is a part of what was drawn.
std::vector<std::string> partial(const energy::Totals& totals) {
  std::vector<std::string> devices;
  const auto add = [&](const auto& total) {
    if (total) devices.insert(devices.end(), total->partial().begin(), total->partial().end());
  };
  add(totals.measured);
  add(totals.modelled);
  add(totals.simulated);
  return devices;
}

std::string device_hours(const measure::Account& account) {
  if (!account.figures) return {};
  const auto of = [](std::string_view label, const std::optional<energy::Intensity>& intensity) {
    return intensity ? fmt::format(", {} {} kWh per device hour", label,
                                   terminal::rounded(intensity->kilowatt_hours_per_device_hour))
                     : std::string();
  };
  return fmt::format("{} accelerators, {} device hours{}{}", account.accelerators,
                     terminal::rounded(account.figures->device_hours),
                     of("measured", account.figures->measured),
                     of("modelled", account.figures->modelled));
}

std::string notes(const measure::Account& account, std::size_t columns) {
  std::string text;
  for (const store::Note& note : account.notes)
    if (note.severity != store::Severity::note)
      add_set_in(text, store::text_of(note.severity), note.text, columns);
  return text;
}

/// Meters of whole nodes, and what they have over the parts.
std::string wholes_of(const measure::Account& account, terminal::Look look) {
  metrics::StretchAccount nodes{.work = {}, .nodes = {}, .totals = {}};
  for (const measure::NodeEnergy& node : account.nodes) {
    energy::NodeAccount& shown = nodes.nodes.emplace_back(node.command);
    for (energy::Whole& whole : shown.wholes) {  // which are not among the devices
      const std::vector<std::string>& own = shown.sources[whole.source].remarks;
      whole.remarks.insert(whole.remarks.begin(), own.begin(), own.end());
    }
  }
  return wholes_text(nodes, look);
}

}  // namespace

const std::string_view uncertainty_defined =
    "half of a 95 % interval. `repeats` (counter steps, times of reading, noise) is random and "
    "averages out. `bias` is a systematic error of the sensor type or the model; repeating runs "
    "does not reduce it.";

terminal::EnergyUnit unit_of(const measure::Account& account) {
  base::Joules most{};
  const auto see = [&](const auto& total) {
    if (total) most = std::max(most, total->energy());
  };
  see(account.totals.measured);
  see(account.totals.modelled);
  see(account.totals.simulated);
  return terminal::unit_for(most);
}

std::string status_text(const measure::Account& account) {
  if (account.status) {
    const auto signal = account.setting("signal");
    return signal ? fmt::format("killed by signal {} (status {})", *signal, *account.status)
                  : fmt::format("status {}", *account.status);
  }
  if (account.standing == store::Standing::running) return "still running";
  return "the meter was killed before the command ended";
}

std::string times_text(const measure::Account& account) {
  std::string text = fmt::format("{} wall", terminal::spoken(account.wall));
  if (account.cpu) {
    text += fmt::format(", {} CPU", terminal::spoken(*account.cpu));
    if (account.wall > base::Seconds(0))
      text += fmt::format(" ({:.2f} processors busy)", *account.cpu / account.wall);
  }
  return text;
}

std::vector<NamedLine> job_lines(const measure::Account& account) {
  std::vector<NamedLine> lines;
  if (account.expected_nodes > 1) lines.push_back({"nodes", nodes_line(account)});
  if (const auto cap = account.setting("power_cap_watts"))
    lines.push_back({"power cap", *cap + " W for each GPU"});
  if (const auto joules = account.setting("slurm.consumed_energy_joules"))
    lines.push_back(
        {"Slurm", "ConsumedEnergy " + *joules +
                      " J: Slurm's value for whole nodes, not part of the totals here"});
  return lines;
}

std::string measure_text(const measure::Account& account, const TextOptions& options) {
  const terminal::EnergyUnit unit = unit_of(account);
  const terminal::Look look = options.look;
  const std::size_t columns = options.columns;
  std::string text =
      terminal::rule_text("parajoule measure", std::min<std::size_t>(columns, 78), look);
  text += head(account, columns) + "\n" + totals(account, unit, options);
  const auto add = [&](std::string& to, std::string_view name, const std::string& line) {
    if (!line.empty()) add_set_in(to, name, line, columns);
  };
  if (const auto devices = partial(account.totals); !devices.empty())
    add(text, "partial",
        fmt::format("metered for a part of the time only: {}", fmt::join(devices, ", ")));
  if (const auto parts = unmetered_parts(account); !parts.empty())
    add(text, "not counted",
        fmt::format("neither measured nor modelled: {}", fmt::join(parts, ", ")));
  for (const NamedLine& line : saving_lines(proof_of(account))) add(text, line.name, line.text);
  add(text, "hint", saving_hint(account));
  add(text, "devices", device_hours(account));
  for (const std::string& line : converted(account, options.conversions)) add(text, "", line);
  text += "\n" + devices_text(account, unit, options);
  const std::string wholes = wholes_of(account, look);
  if (!wholes.empty()) text += "\nwhole nodes, not added to the totals above\n" + wholes;
  const std::string training = training_table(account, unit, options);
  if (!training.empty()) text += "\n" + training;
  for (const NamedLine& line : training_lines(account)) add(text, line.name, line.text);
  const std::string regions = regions_text(account, unit, options);
  if (!regions.empty()) text += "\n" + regions;
  text += "\n" + notes(account, columns);
  std::string small;
  for (const std::string& reason : unmetered_reasons(account)) add(small, "no sensor", reason);
  for (const std::string& cost : account.metering_cost) add(small, "meter", cost);
  add(small, "±", std::string(uncertainty_defined));
  text += terminal::dim(small, look);
  add(text, "again", options.show_again);
  return text;
}

}  // namespace parajoule::summary
