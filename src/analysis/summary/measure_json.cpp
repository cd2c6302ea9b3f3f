#include "analysis/summary/measure_json.h"

#include <cmath>

#include "analysis/summary/measure_parts.h"
#include "analysis/summary/training.h"
#include "base/json.h"
#include "metering/meter/source.h"
#include "metering/store/tables.h"

namespace parajoule::summary {
namespace {

using nlohmann::json;

json json_number(double value) { return std::isfinite(value) ? json(value) : json(nullptr); }

template <class Value>
json value_or_null(const std::optional<Value>& value) {
  if (!value) return nullptr;
  if constexpr (std::is_arithmetic_v<Value>)
    return json(*value);
  else if constexpr (requires { value->count(); })
    return json_number(value->count());
  else if constexpr (requires { value->value; })
    return json_number(value->value);
  else
    return json(*value);
}

json uncertainty_of(const energy::Uncertainty& uncertainty) {
  return {{"half_width_joules", json_number(uncertainty.whole().value)},
          {"repeats_joules", json_number(uncertainty.resolution.value)},
          {"bias_joules", json_number(uncertainty.bias.value)}};
}

template <energy::Label label>
json total_of(const std::optional<energy::Total<label>>& total, base::Seconds wall) {
  if (!total) return nullptr;
  return {{"energy_joules", json_number(total->energy().value)},
          {"energy_kilowatt_hours", json_number(base::kilowatt_hours(total->energy()))},
          {"uncertainty", uncertainty_of(total->uncertainty())},
          {"mean_power_watts", json_number(total->energy().value / wall.count())},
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
  return {{"energy_joules", json_number(above.energy->value)},
          {"uncertainty", uncertainty_of(above.uncertainty)}};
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
          {"part_of", value_or_null(description.part_of)},
          {"formula", value_or_null(description.formula)},
          {"counted", source.counts},
          {"energy_joules", value_or_null(source.energy)},
          {"uncertainty", source.energy ? uncertainty_of(source.uncertainty) : json(nullptr)},
          {"mean_power_watts", value_or_null(source.mean_power)},
          {"peak_power_watts", value_or_null(source.peak_power)},
          {"covered_seconds", json_number(source.covered.count())},
          {"above_idle", above_of(node, place)},
          {"remarks", source.remarks}};
}

json wholes_of(const energy::NodeAccount& node) {
  json wholes = json::array();
  for (const energy::Whole& whole : node.wholes)
    wholes.push_back(
        {{"device", node.sources[whole.source].description.device},
         {"energy_joules", value_or_null(node.sources[whole.source].energy)},
         {"remainder_joules", value_or_null(whole.remainder)},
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
          {"wall_seconds", json_number(span.length().count())},
          {"idle_seconds", node.idle ? json_number(node.idle->length().count()) : json(nullptr)},
          {"cpu_seconds", value_or_null(node.cpu)},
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
           {"energy_joules", value_or_null(energy.energy)},
           {"uncertainty", energy.energy ? uncertainty_of(energy.uncertainty) : json(nullptr)},
           {"covered_seconds", json_number(energy.covered.count())}});
    regions.push_back({{"name", region.name},
                       {"node", region.node},
                       {"entered", region.entered},
                       {"seconds", json_number(region.time.count())},
                       {"energies", std::move(energies)}});
  }
  return regions;
}

json accelerators_of(const measure::Account& account) {
  if (!account.figures) return nullptr;
  const auto intensity = [](const std::optional<energy::Intensity>& of) {
    return of ? json_number(of->kilowatt_hours_per_device_hour) : json(nullptr);
  };
  return {{"devices", account.accelerators},
          {"device_hours", json_number(account.figures->device_hours)},
          {"kilowatt_hours_per_device_hour_measured", intensity(account.figures->measured)},
          {"kilowatt_hours_per_device_hour_modelled", intensity(account.figures->modelled)}};
}

json conversions_of(const measure::Account& account, const Conversions& conversions) {
  json amounts = json::array();
  for (const Converted& amount : amounts_of(account, conversions))
    amounts.push_back({{"what", amount.what},
                       {"unit", amount.unit},
                       {"label", energy::name_of(amount.label)},
                       {"value", json_number(amount.value)},
                       {"half_width", json_number(amount.half_width)}});
  return {{"pue", value_or_null(conversions.pue)},
          {"carbon_grams_per_kilowatt_hour", value_or_null(conversions.carbon)},
          {"price_per_kilowatt_hour", value_or_null(conversions.price)},
          {"amounts", std::move(amounts)}};
}

json settings_of(const measure::Account& account) {
  json settings = json::object();
  for (const store::Setting& setting : account.settings) settings[setting.key] = setting.value;
  return settings;
}

json notes_of(const measure::Account& account) {
  json notes = json::array();
  for (const store::Note& note : account.notes)
    notes.push_back({{"seconds", json_number(note.seconds.count())},
                     {"severity", store::text_of(note.severity)},
                     {"text", note.text}});
  return notes;
}

}  // namespace

std::string measure_json(const measure::Account& account, const Conversions& conversions,
                         const std::filesystem::path& record) {
  json devices = json::array();
  json nodes = json::array();
  for (const measure::NodeEnergy& node : account.nodes) {
    nodes.push_back(node_of(node));
    for (std::size_t i = 0; i < node.command.sources.size(); ++i)
      if (energy::energetic(node.command.sources[i].description))
        devices.push_back(device_of(node, i));
  }
  json all = {
      {"format", "parajoule measure"},
      {"version", 1},
      {"parajoule", account.run.version},
      {"id", account.run.id},
      {"name", account.run.name},
      {"command", account.run.command},
      {"started_utc", account.run.started_utc},
      {"record", record.string()},
      {"status", value_or_null(account.status)},
      {"wall_seconds", json_number(account.wall.count())},
      {"cpu_seconds", value_or_null(account.cpu)},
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
      {"converted", converted(account, conversions)},
      {"conversions", conversions_of(account, conversions)},
      {"settings", settings_of(account)},
      {"notes", notes_of(account)}};
  return base::json_text(all, 2) + "\n";
}

}  // namespace parajoule::summary
