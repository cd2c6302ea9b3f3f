#include "analysis/plan/pilot_table.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/plan/cells.h"
#include "base/error.h"
#include "base/tables/lines.h"

namespace parajoule::plan {
namespace {

namespace pilot_columns {
using enum tables::Holds;
constexpr tables::Column all[] = {{"method"},
                                  {"machine"},
                                  {"nodes", number},
                                  {"devices_per_node", number},
                                  {"local_batch_size", number},
                                  {"power_cap_watts", number, "W"},
                                  {"step_seconds", number, "s"},
                                  {"node_watts", number, "W"},
                                  {"start_seconds", number, "s"}};
}  // namespace pilot_columns

bool names_pilot_columns(std::string_view line) {
  std::vector<std::string_view> names;
  tables::split(line, ',', names);
  return tables::column(names, "step_seconds") && tables::column(names, "node_watts") &&
         tables::column(names, "local_batch_size");
}

constinit const tables::Layout pilot_layout{.columns = pilot_columns::all,
                                            .is_head = names_pilot_columns};

std::int64_t count(const Cells& row, const std::string& column, std::int64_t usual) {
  if (!row.text(column)) return usual;
  const double number = row.positive(column);
  if (number != std::floor(number) || number > 1e9)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: {} is {}: it must be a whole number up to 1000000000",
                                  row.place, column, number));
  return std::int64_t(number);
}

/// Other columns are ignored, which would be wrong for `power_cap` or `devices`.
void check_names(const std::vector<std::string>& names, const std::string& file) {
  for (const tables::Column& known : pilot_columns::all) {
    if (known.name.find('_') == known.name.npos || std::ranges::count(names, known.name) > 0)
      continue;
    for (const std::string& name : names)
      if (name.size() > std::string_view("start").size() && known.name.starts_with(name))
        throw base::Error(
            base::Fault::input,
            fmt::format("{}: unknown column '{}'; did you mean '{}'?", file, name, known.name));
  }
}

void check_idle_power(const std::vector<Pilot>& pilots) {
  double most = 0;
  for (const Pilot& pilot : pilots)
    for (const auto& [label, power] : pilot.power) most = std::max(most, power.value);
  for (const Pilot& pilot : pilots)
    for (const auto& [label, power] : pilot.waiting)
      if (most > 0 && power.value > most)
        throw base::Error(base::Fault::input,
                          fmt::format("{}: the idle node draws {} W, more than any that trains",
                                      pilot.source, power.value));
}

Pilot pilot_in(const Cells& row) {
  Pilot pilot{.source = row.place};
  if (const std::string* method = row.text("method")) pilot.method = *method;
  if (const std::string* machine = row.text("machine")) pilot.machine = *machine;
  for (const auto& [name, text] : row.texts)
    if (!name.empty() && std::ranges::count(pilot_columns::all, name, &tables::Column::name) == 0)
      pilot.unread_columns.push_back(name);
  if (!row.text("step_seconds") && row.number("local_batch_size").value_or(0) == 0) {
    pilot.waiting[energy::Label::measured] = base::Watts{row.positive("node_watts")};
    return pilot;
  }
  pilot.nodes = int(count(row, "nodes", 1));
  pilot.devices = int(count(row, "devices_per_node", 1));
  pilot.batch = count(row, "local_batch_size", 0);
  if (pilot.batch == 0)
    throw base::Error(base::Fault::input, row.place + ": local_batch_size is missing");
  if (row.text("power_cap_watts")) pilot.limit = row.positive("power_cap_watts");
  pilot.step = base::Seconds(row.positive("step_seconds"));
  if (pilot.nodes == 1 || row.text("node_watts"))  // of several nodes the time is enough
    pilot.power[energy::Label::measured] = base::Watts{row.positive("node_watts")};
  if (row.number("start_seconds").value_or(0) != 0)
    pilot.once = base::Seconds(row.positive("start_seconds"));
  return pilot;
}

}  // namespace

std::vector<Pilot> pilots_in(std::string_view bytes, const std::string& name,
                             const tables::Notation& notation) {
  std::vector<Pilot> pilots;
  each_row({.bytes = bytes,
            .name = name,
            .layout = pilot_layout,
            .expected = "local_batch_size, step_seconds and node_watts (docs/plan.md)",
            .notation = notation},
           [&](const Cells& row) {
             if (pilots.empty()) check_names(row.columns, name);
             pilots.push_back(pilot_in(row));
           });
  check_idle_power(pilots);
  return pilots;
}

}  // namespace parajoule::plan
