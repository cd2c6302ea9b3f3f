#include "analysis/show/summary/list_fields.h"

#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "metering/store/csv.h"
#include "runs/terminal/json_output.h"

namespace parajoule::summary {
namespace {

using ListFields = nlohmann::ordered_json;

ListFields text_or_null(const std::string& text) {
  return text.empty() ? ListFields() : ListFields(text);
}

/// Each label has its own members, so that no column mixes them. All are null without an energy.
void add_energy_fields(const run::GroupTotal& group, energy::Label label, ListFields& fields) {
  const auto found = group.energies.find(label);
  const bool has_energy = found != group.energies.end();
  const run::EnergySum none;
  const run::EnergySum& sum = has_energy ? found->second : none;
  const auto add = [&](std::string_view name, const auto& value) {
    fields[fmt::format("{}_{}", energy::name_of(label), name)] =
        has_energy ? ListFields(value) : ListFields();
  };
  add("energy_joules", sum.total.energy);
  if (label == energy::Label::simulated) return;
  const auto waste = sum.largest_waste();
  add("half_width_joules", sum.total.uncertainty.whole());
  add("partial", sum.is_partial);
  add("cost", sum.cost.value);
  add("carbon_grams", sum.carbon.value);
  add("waste_cause", waste ? ListFields(waste->cause) : ListFields());
  add("waste_joules", waste ? ListFields(waste->saving) : ListFields());
}

ListFields listed_run_fields(const run::RunSum& run, const RunsFields& wanted) {
  ListFields fields = {
      {"id", run.id},         {"started_utc", run.started_utc}, {"name", run.name},
      {"state", run.state()}, {"continues", run.continues},     {"wall_seconds", run.wall}};
  run::GroupTotal alone;
  alone.add(run, wanted.rates);
  for (const energy::Label label : run::labels) add_energy_fields(alone, label, fields);
  if (wanted.provenance == store::Provenance::hidden) return fields;
  fields["project"] = text_or_null(run.project());
  fields[std::string(store::user_key)] = text_or_null(run.user);
  fields[std::string(store::folder_key)] = text_or_null(run.folder);
  fields[std::string(store::git_commit_key)] = text_or_null(run.git_commit);
  fields[std::string(store::slurm_account_key)] = text_or_null(run.slurm_account);
  return fields;
}

ListFields group_fields(const run::GroupTotal& group, std::optional<run::Grouping> grouping) {
  ListFields fields = ListFields::object();
  if (grouping)
    fields[std::string(run::grouping_names[std::size_t(*grouping)])] = text_or_null(group.key);
  fields["runs"] = group.runs;
  for (const energy::Label label : {energy::Label::measured, energy::Label::modelled}) {
    add_energy_fields(group, label, fields);
    const auto sum = group.energies.contains(label) ? group.energies.at(label) : run::EnergySum();
    const std::string prefix = fmt::format("{}_runs", energy::name_of(label));
    fields[prefix] = sum.runs;
    fields[prefix + "_without_cost"] = sum.cost.runs_without_rate;
    fields[prefix + "_without_carbon"] = sum.carbon.runs_without_rate;
  }
  return fields;
}

std::string list_csv_heading(const ListFields& fields) {
  std::vector<std::string> names;
  for (const auto& field : fields.items()) names.push_back(field.key());
  return fmt::format("{}\n", fmt::join(names, ","));
}

std::string list_csv_cell(const ListFields& field) {
  if (field.is_string()) return store::csv_text(field.get<std::string>());
  if (field.is_boolean()) return field.get<bool>() ? "1" : "0";
  const bool is_number = field.is_number() && std::isfinite(field.get<double>());
  return is_number ? fmt::to_string(field.get<double>()) : "";
}

std::string list_csv_row(const ListFields& fields) {
  std::vector<std::string> cells;
  for (const ListFields& field : fields) cells.push_back(list_csv_cell(field));
  return fmt::format("{}\n", fmt::join(cells, ","));
}

}  // namespace

std::string runs_json(const RunsFields& fields, std::span<const std::string> remarks) {
  ListFields all = {{"format", "parajoule runs"},
                    {"version", 1},
                    {"runs", ListFields::array()},
                    {"remarks", std::vector(remarks.begin(), remarks.end())}};
  for (const run::RunSum& run : fields.runs) all["runs"].push_back(listed_run_fields(run, fields));
  return terminal::json_text(all, 2);
}

std::string runs_csv(const RunsFields& fields) {
  std::string text = list_csv_heading(listed_run_fields({}, fields));
  for (const run::RunSum& run : fields.runs) text += list_csv_row(listed_run_fields(run, fields));
  return text;
}

std::string runs_total_json(const run::RunsTotal& total) {
  ListFields all = {{"format", "parajoule total"},
                    {"version", 1},
                    {"total", group_fields(total.all, {})},
                    {"groups", ListFields::array()},
                    {"remarks", total.remarks}};
  for (const run::GroupTotal& group : total.groups)
    all["groups"].push_back(group_fields(group, total.grouping));
  return terminal::json_text(all, 2);
}

std::string runs_total_csv(const run::RunsTotal& total) {
  std::string text = list_csv_heading(group_fields({}, total.grouping));
  for (const run::GroupTotal& group : total.grouping ? total.groups : std::vector{total.all})
    text += list_csv_row(group_fields(group, total.grouping));
  return text;
}

}  // namespace parajoule::summary
