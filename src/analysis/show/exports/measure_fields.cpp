#include "analysis/show/exports/measure_fields.h"

#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/node_sum.h"
#include "analysis/run/saving_claim.h"
#include "analysis/run/wording.h"
#include "analysis/show/exports/training_json.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/saving_text.h"
#include "metering/meter/source.h"
#include "metering/store/csv.h"
#include "metering/store/stored_words.h"
#include "metering/store/tables.h"
#include "runs/terminal/json_output.h"

namespace parajoule::exports {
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

json above_of(const run::Node& node, std::size_t source) {
  if (!node.above_idle || !node.above_idle->sources[source].energy) return nullptr;
  const energy::SourceAccount& above = node.above_idle->sources[source];
  return {{"energy_joules", above.energy}, {"uncertainty", uncertainty_of(above.uncertainty)}};
}

json device_of(const run::Node& node, std::size_t place) {
  const energy::SourceAccount& source = node.account.sources[place];
  const energy::Description& description = source.description;
  return {{"node", node.machine.node},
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

json node_of(const run::Node& node) {
  const energy::Span span = node.account.span;
  return {{"node", node.machine.node},
          {"boot_id", node.machine.boot_id},
          {"host", node.machine.host},
          {"processors", node.machine.cpus},
          {"wall_seconds", span.length()},
          {"idle_seconds", node.idle ? json(node.idle->span.length()) : json(nullptr)},
          {"cpu_seconds", node.cpu},
          {"totals", totals_of(node.account.totals, span.length())},
          {"wholes", wholes_of(node.account)}};
}

json regions_of(const run::Run& run) {
  json regions = json::array();
  for (const run::Region& region : run.regions) {
    json energies = json::array();
    for (const run::RegionEnergy& energy : region.energies)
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

json accelerators_of(const run::Run& run) {
  if (!run.whole.figures) return nullptr;
  const auto intensity = [](const std::optional<energy::Intensity>& of) {
    return of ? json(of->kilowatt_hours_per_device_hour) : json(nullptr);
  };
  return {{"devices", run.is_command() ? run.accelerators : run.whole.ranks},
          {"device_hours", run.whole.figures->device_hours},
          {"kilowatt_hours_per_device_hour_measured", intensity(run.whole.figures->measured)},
          {"kilowatt_hours_per_device_hour_modelled", intensity(run.whole.figures->modelled)}};
}

json amounts_json(const std::vector<summary::Converted>& converted) {
  json amounts = json::array();
  for (const summary::Converted& amount : converted)
    amounts.push_back({{"what", amount.what},
                       {"unit", amount.unit},
                       {"label", energy::name_of(amount.label)},
                       {"value", amount.value},
                       {"half_width", amount.half_width}});
  return amounts;
}

json conversions_of(const run::Run& run) {
  return {{"pue", run.conversions.pue},
          {"carbon_grams_per_kilowatt_hour", run.conversions.carbon},
          {"price_per_kilowatt_hour", run.conversions.price},
          {"amounts", amounts_json(summary::amounts_of(run))}};
}

json settings_of(const run::Run& run, store::Provenance provenance) {
  json settings = json::object();
  for (const store::Setting& setting : store::in_stored_words(run.settings))
    if (store::is_shown(setting, provenance) && setting.origin != store::implied_origin &&
        !setting.key.starts_with(saver::round_key) && !setting.key.starts_with(saver::later_key) &&
        !setting.key.starts_with(saver::gpus_key))
      settings[setting.key] = setting.value;
  return settings;
}

json notes_of(const run::Run& run) {
  json notes = json::array();
  for (const store::Note& note : run.notes)
    notes.push_back({{"seconds", note.seconds},
                     {"severity", store::text_of(note.severity)},
                     {"text", note.text}});
  return notes;
}

json scores_of(const run::Run& run) {
  json scores = json::array();
  for (const auto& [epoch, set, metric, value] : run.scores)
    scores.push_back({{"epoch", epoch}, {"set", set}, {"metric", metric}, {"value", value}});
  return scores;
}

json score_series_of(const run::Job& job) {
  json all = json::array();
  for (const auto& [name, points] : job.scores()) {
    json values = json::array();
    for (const auto& [steps, samples, tokens, value] : points)
      values.push_back(
          {{"steps", steps}, {"samples", samples}, {"tokens", tokens}, {"value", value}});
    all.push_back({{"name", name}, {"last", points.back().value}, {"points", std::move(values)}});
  }
  return all;
}

json job_of(const run::Run& run) {
  const run::Usage usage = run.job.usage();
  return {{"wall_seconds", usage.wall},
          {"totals", totals_of(usage.totals, usage.wall)},
          {"steps", run.job.sum(&run::Attempt::steps)},
          {"amounts", amounts_json(summary::amounts_of(run.job))},
          {"missing", run.job.missing},
          {"scores", score_series_of(run.job)},
          {"attempts", attempts_json(run)}};
}

json simulation_of(const run::Run& run) {
  if (!run.simulation) return nullptr;
  const run::Simulation& simulation = *run.simulation;
  return {{"machine", simulation.machine},
          {"conditions", simulation.conditions},
          {"model", simulation.model},
          {"trained", simulation.has_trained},
          {"stand_in", simulation.stand_in.empty() ? json() : json(simulation.stand_in)},
          {"device_memory_bytes", simulation.device_bytes}};
}

json fields_of(const run::Run& run, store::Provenance provenance) {
  json devices = json::array();
  json nodes = json::array();
  for (const run::Node& node : run.nodes) {
    nodes.push_back(node_of(node));
    for (std::size_t i = 0; i < node.account.sources.size(); ++i)
      if (energy::energetic(node.account.sources[i].description))
        devices.push_back(device_of(node, i));
  }
  return {{"format", run.is_command() ? "parajoule measure" : "parajoule run"},
          {"version", 1},
          {"parajoule", run.header.version},
          {"id", run.header.id},
          {"name", run.header.name},
          {"command", run.header.command},
          {"started_utc", run.header.started_utc},
          {"kind", store::text_of(run.header.kind)},
          {"simulation", simulation_of(run)},
          {"state", store::word_for(run.standing)},
          {"status", run.command.status},
          {"wall_seconds", run.wall()},
          {"cpu_seconds", run.command.cpu},
          {"uncertainty_defined", summary::uncertainty_defined},
          {"expected_nodes", run.expected_nodes},
          {"totals", totals_of(run.whole.totals, run.wall())},
          {"above_idle",
           run.command.above_idle ? totals_of(*run.command.above_idle, run.wall()) : json(nullptr)},
          {"unmetered", summary::unmetered_parts(run)},
          {"unmetered_reasons", summary::unmetered_reasons(run)},
          {"metering_cost", run.metering_cost},
          {"accelerators", accelerators_of(run)},
          {"nodes", std::move(nodes)},
          {"devices", std::move(devices)},
          {"regions", regions_of(run)},
          {"gpus", gpus_json(run)},
          {"training", training_json(run)},
          {"trace", trace_json(run)},
          {"job", job_of(run)},
          {"findings", findings_json(run)},
          {"doubts", run::doubts_about(run)},
          {"scores", scores_of(run)},
          {"record", run.file.string()},
          {"saving", summary::saving_json(run::saving_proof(run))},
          {"converted", summary::converted(run)},
          {"conversions", conversions_of(run)},
          {"settings", settings_of(run, provenance)},
          {"notes", notes_of(run)}};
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

std::string run_json(const run::Run& run, store::Provenance provenance) {
  return terminal::json_text(fields_of(run, provenance), 2);
}

std::string measure_csv_head() {
  std::string head;
  for (const auto& [name, place] : csv_columns) head += fmt::format("{},", name);
  head.back() = '\n';
  return head;
}

std::string measure_csv_rows(const run::Run& run) {
  json fields = {
      {"id", run.header.id},          {"started_utc", run.header.started_utc},
      {"name", run.header.name},      {"command", run.header.command},
      {"status", run.command.status}, {"settings", settings_of(run, store::Provenance::hidden)}};
  std::string rows;
  run::each_node_in_detail(run, [&](const run::Node& node) {
    fields["node"] = node_of(node);
    for (std::size_t i = 0; i < node.account.sources.size(); ++i) {
      if (!energy::energetic(node.account.sources[i].description)) continue;
      fields["device"] = device_of(node, i);
      if (run.expected_nodes > 1 && !run.missing_nodes.empty())
        fields["device"]["remarks"].push_back("the job's rows lack " + run.missing_nodes);
      rows += csv_row(fields);
    }
  });
  return rows;
}

}  // namespace parajoule::exports
