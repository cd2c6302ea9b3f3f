#include "analysis/summary/measure_csv.h"

#include <cmath>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/summary/measure_parts.h"
#include "metering/meter/source.h"
#include "metering/store/csv.h"

namespace parajoule::summary {
namespace {

constexpr std::string_view columns[] = {
    "id",          "started_utc",  "name",          "command",
    "status",      "wall_seconds", "cpu_seconds",   "slurm_job",
    "host",        "device",       "device_kind",   "quantity",
    "label",       "counted",      "energy_joules", "repeats_joules",
    "bias_joules", "mean_watts",   "peak_watts",    "above_idle_joules",
    "covers",      "remarks"};

std::string csv_number(double value) {
  return std::isfinite(value) ? fmt::format("{}", value) : "";
}

template <class Value>
std::string csv_number(const std::optional<Value>& value) {
  if (!value) return "";
  if constexpr (requires { value->count(); })
    return csv_number(value->count());
  else
    return csv_number(value->value);
}

std::vector<std::string> row_of(const measure::Account& account, const measure::NodeEnergy& node,
                                std::size_t place) {
  const energy::SourceAccount& source = node.command.sources[place];
  const energy::Description& description = source.description;
  const bool has = source.energy.has_value();
  return {account.run.id,
          account.run.started_utc,
          account.run.name,
          account.run.command,
          account.status ? std::to_string(*account.status) : "",
          csv_number(node.command.span.length().count()),
          csv_number(node.cpu),
          account.setting("slurm.job_id").value_or(""),
          node.node.host,
          description.device,
          description.device_kind,
          std::string(energy::name_of(description.quantity)),
          std::string(energy::name_of(description.label)),
          source.counts ? "1" : "0",
          csv_number(source.energy),
          has ? csv_number(source.uncertainty.resolution.value) : "",
          has ? csv_number(source.uncertainty.bias.value) : "",
          csv_number(source.mean_power),
          csv_number(source.peak_power),
          node.above ? csv_number(node.above->sources[place].energy) : "",
          description.covers,
          fmt::format("{}", fmt::join(source.remarks, "; "))};
}

}  // namespace

std::string measure_csv_head() { return fmt::format("{}\n", fmt::join(columns, ",")); }

std::string measure_csv_rows(const measure::Account& account) {
  std::string text;
  for (const measure::NodeEnergy& node : account.nodes)
    for (std::size_t i = 0; i < node.command.sources.size(); ++i) {
      if (!energy::energetic(node.command.sources[i].description)) continue;
      std::vector<std::string> cells = row_of(account, node, i);
      for (std::string& cell : cells) cell = store::csv_text(cell);
      text += fmt::format("{}\n", fmt::join(cells, ","));
    }
  return text;
}

}  // namespace parajoule::summary
