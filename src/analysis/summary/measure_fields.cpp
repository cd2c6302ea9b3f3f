#include "analysis/summary/measure_fields.h"

#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/summary/measure_parts.h"
#include "analysis/summary/saving_text.h"
#include "analysis/summary/training.h"
#include "metering/meter/source.h"
#include "metering/store/csv.h"
#include "metering/store/tables.h"
#include "runs/terminal/json_output.h"

namespace parajoule::summary {
namespace {

using nlohmann::json;

json uncertainty_of(const energy::Uncertainty& uncertainty) {
  return {{"half_width_joules", uncertainty.whole()},
          {"repeats_joules", uncertainty.resolution},
          {"bias_joules", uncertainty.bias}};
}

template <energy::Label label>
json total_of(const std::optional<energy::Total<label>>& total, base::Seconds wall) {
  if (!total) return nullptr;
  return {{"energy_joules", total->energy()},
          {"energy_kilowatt_hours", base::kilowatt_hours(total->energy())},
          {"uncertainty", uncertainty_of(total->uncertainty())},
          {"mean_power_watts", total->energy() / wall},
          {"partial", total->partial()}};
}

json totals_of(const energy::Totals& totals, base::Seconds wall) {
  return {{"measured", total_of(totals.measured, wall)},
          {"modelled", total_of(totals.modelled, wall)},
          {"simulated", total_of(totals.simulated, wall)}};
}

json above_of(const measure::NodeEnergy& node, std::size_t source) {
  if (!node.above || !node.above->sources[source].energy) return nullptr;
  const energy::SourceAccount& above = node.above->sources[source];
  return {{"energy_joules", above.energy}, {"uncertainty", uncertainty_of(above.uncertainty)}};
}

json device_of(const measure::NodeEnergy& node, std::size_t place) {
  const energy::SourceAccount& source = node.command.sources[place];
  const energy::Description& description = source.description;
  return {{"node", node.node.node},
          {"device", description.device},
          {"device_kind", description.device_kind},
          {"quantity", energy::name_of(description.quantity)},
          {"label", energy::name_of(description.label)},
          {"covers", description.covers},
          {"part_of", description.part_of},
          {"formula", description.formula},
          {"counted", source.counts},
          {"energy_joules", source.energy},
          {"uncertainty", source.energy ? uncertainty_of(source.uncertainty) : json(nullptr)},
          {"mean_power_watts", source.mean_power},
          {"peak_power_watts", source.peak_power},
          {"covered_seconds", source.covered},
          {"above_idle", above_of(node, place)},
          {"remarks", source.remarks}};
}

json wholes_of(const energy::NodeAccount& node) {
  json wholes = json::array();
  for (const energy::Whole& whole : node.wholes)
    wholes.push_back(
        {{"device", node.sources[whole.source].description.device},
         {"energy_joules", node.sources[whole.source].energy},
         {"remainder_joules", whole.remainder},
         {"uncertainty", whole.remainder ? uncertainty_of(whole.uncertainty) : json(nullptr)},
         {"remarks", whole.remarks}});
  return wholes;
}

json node_of(const measure::NodeEnergy& node) {
  const energy::Span span = node.command.span;
  return {{"node", node.node.node},
          {"boot_id", node.node.boot_id},
          {"host", node.node.host},
          {"processors", node.node.cpus},
          {"wall_seconds", span.length()},
          {"idle_seconds", node.idle ? json(node.idle->length()) : json(nullptr)},
          {"cpu_seconds", node.cpu},
          {"totals", totals_of(node.command.totals, span.length())},
          {"wholes", wholes_of(node.command)}};
}

json regions_of(const measure::Account& account) {
  json regions = json::array();
  for (const measure::Region& region : account.regions) {
    json energies = json::array();
    for (const measure::RegionEnergy& energy : region.energies)
      energies.push_back(
          {{"device", energy.device},
           {"label", energy::name_of(energy.label)},
           {"counted", energy.counts},
           {"energy_joules", energy.energy},
           {"uncertainty", energy.energy ? uncertainty_of(energy.uncertainty) : json(nullptr)},
           {"covered_seconds", energy.covered}});
    regions.push_back({{"name", region.name},
                       {"node", region.node},
                       {"entered", region.entered},
                       {"seconds", region.time},
                       {"energies", std::move(energies)}});
  }
  return regions;
}

json accelerators_of(const measure::Account& account) {
  if (!account.figures) return nullptr;
  const auto intensity = [](const std::optional<energy::Intensity>& of) {
    return of ? json(of->kilowatt_hours_per_device_hour) : json(nullptr);
  };
  return {{"devices", account.accelerators},
          {"device_hours", account.figures->device_hours},
          {"kilowatt_hours_per_device_hour_measured", intensity(account.figures->measured)},
          {"kilowatt_hours_per_device_hour_modelled", intensity(account.figures->modelled)}};
}

json conversions_of(const measure::Account& account, const Conversions& conversions) {
  json amounts = json::array();
  for (const Converted& amount : amounts_of(account, conversions))
    amounts.push_back({{"what", amount.what},
                       {"unit", amount.unit},
                       {"label", energy::name_of(amount.label)},
                       {"value", amount.value},
                       {"half_width", amount.half_width}});
  return {{"pue", conversions.pue},
          {"carbon_grams_per_kilowatt_hour", conversions.carbon},
          {"price_per_kilowatt_hour", conversions.price},
          {"amounts", std::move(amounts)}};
}

json settings_of(const measure::Account& account) {
  json settings = json::object();
  for (const store::Setting& setting : account.settings)
    if (!setting.key.starts_with(measure::round_key)) settings[setting.key] = setting.value;
  return settings;
}

json notes_of(const measure::Account& account) {
  json notes = json::array();
  for (const store::Note& note : account.notes)
    notes.push_back({{"seconds", note.seconds},
                     {"severity", store::text_of(note.severity)},
                     {"text", note.text}});
  return notes;
}

json fields_of(const measure::Account& account, const Conversions& conversions) {
  json devices = json::array();
  json nodes = json::array();
  for (const measure::NodeEnergy& node : account.nodes) {
    nodes.push_back(node_of(node));
    for (std::size_t i = 0; i < node.command.sources.size(); ++i)
      if (energy::energetic(node.command.sources[i].description))
        devices.push_back(device_of(node, i));
  }
  return {{"format", "parajoule measure"},
          {"version", 1},
          {"parajoule", account.run.version},
          {"id", account.run.id},
          {"name", account.run.name},
          {"command", account.run.command},
          {"started_utc", account.run.started_utc},
          {"status", account.status},
          {"wall_seconds", account.wall},
          {"cpu_seconds", account.cpu},
          {"uncertainty_defined", uncertainty_defined},
          {"expected_nodes", account.expected_nodes},
          {"totals", totals_of(account.totals, account.wall)},
          {"above_idle", account.above ? totals_of(*account.above, account.wall) : json(nullptr)},
          {"unmetered", unmetered_parts(account)},
          {"unmetered_reasons", unmetered_reasons(account)},
          {"metering_cost", account.metering_cost},
          {"accelerators", accelerators_of(account)},
          {"nodes", std::move(nodes)},
          {"devices", std::move(devices)},
          {"regions", regions_of(account)},
          {"training", training_json(account)},
          {"saving", saving_json(proof_of(account))},
          {"converted", converted(account, conversions)},
          {"conversions", conversions_of(account, conversions)},
          {"settings", settings_of(account)},
          {"notes", notes_of(account)}};
}

/// The columns of the CSV, each with a JSON pointer to its field. `device` and `node` are the
/// entries of `devices` and `nodes` that the row is about.
constexpr std::pair<const char*, const char*> csv_columns[] = {
    {"id", "/id"},
    {"started_utc", "/started_utc"},
    {"name", "/name"},
    {"command", "/command"},
    {"status", "/status"},
    {"wall_seconds", "/node/wall_seconds"},
    {"cpu_seconds", "/node/cpu_seconds"},
    {"slurm_job", "/settings/slurm.job_id"},
    {"host", "/node/host"},
    {"device", "/device/device"},
    {"device_kind", "/device/device_kind"},
    {"quantity", "/device/quantity"},
    {"label", "/device/label"},
    {"counted", "/device/counted"},
    {"energy_joules", "/device/energy_joules"},
    {"repeats_joules", "/device/uncertainty/repeats_joules"},
    {"bias_joules", "/device/uncertainty/bias_joules"},
    {"mean_watts", "/device/mean_power_watts"},
    {"peak_watts", "/device/peak_power_watts"},
    {"above_idle_joules", "/device/above_idle/energy_joules"},
    {"covers", "/device/covers"},
    {"remarks", "/device/remarks"}};

std::string cell_of(const json& field) {
  if (field.is_string()) return field.get<std::string>();
  if (field.is_boolean()) return field.get<bool>() ? "1" : "0";
  if (field.is_array())
    return fmt::to_string(fmt::join(field.get<std::vector<std::string>>(), "; "));
  if (!field.is_number() || !std::isfinite(field.get<double>())) return "";
  return fmt::format("{}", field.get<double>());
}

std::string csv_row(const json& fields) {
  std::vector<std::string> cells;
  for (const auto& [name, place] : csv_columns) {
    const json::json_pointer pointer(place);
    cells.push_back(fields.contains(pointer) ? store::csv_text(cell_of(fields[pointer])) : "");
  }
  return fmt::format("{}\n", fmt::join(cells, ","));
}

}  // namespace

std::string measure_json(const measure::Account& account, const Conversions& conversions,
                         const std::filesystem::path& record) {
  json fields = fields_of(account, conversions);
  fields["record"] = record.string();
  return terminal::json_text(fields, 2);
}

std::string measure_csv_head() {
  std::string head;
  for (const auto& [name, place] : csv_columns) head += fmt::format("{},", name);
  head.back() = '\n';
  return head;
}

std::string measure_csv_rows(const measure::Account& account) {
  json fields = fields_of(account, {});
  std::string rows;
  for (const measure::NodeEnergy& node : account.nodes)
    for (std::size_t i = 0; i < node.command.sources.size(); ++i) {
      if (!energy::energetic(node.command.sources[i].description)) continue;
      fields["node"] = node_of(node);
      fields["device"] = device_of(node, i);
      rows += csv_row(fields);
    }
  return rows;
}

}  // namespace parajoule::summary
