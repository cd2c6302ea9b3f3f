#include "analysis/show/summary/total_text.h"

#include <algorithm>

#include <fmt/format.h>

#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

std::string with_partial_sign(bool is_partial, const std::string& text) {
  return (is_partial ? ">" : "") + text;
}

std::string sum_energy_text(const run::EnergySum& sum, const terminal::EnergyUnit& unit) {
  const double half_width = sum.total.uncertainty.whole().value / unit.joules;
  const double value = sum.total.energy.value / unit.joules;
  return with_partial_sign(sum.is_partial,
                           fmt::format("{} {}", terminal::rounded(value, half_width), unit.name));
}

std::string sum_cost_text(const run::EnergySum& sum) {
  constexpr double least_cost = 0.005;
  if (!sum.cost.value) return "-";
  const bool is_partial = sum.is_partial_in(sum.cost);
  if (!is_partial && *sum.cost.value > 0 && *sum.cost.value < least_cost) return "<0.01";
  return with_partial_sign(is_partial, fmt::format("{:.2f}", *sum.cost.value));
}

std::string sum_carbon_text(const run::EnergySum& sum) {
  if (!sum.carbon.value) return "-";
  return with_partial_sign(sum.is_partial_in(sum.carbon), terminal::mass_text(*sum.carbon.value));
}

std::string sum_waste_text(const run::EnergySum& sum, const terminal::EnergyUnit& unit) {
  const auto waste = sum.largest_waste();
  return waste ? fmt::format("{}: {}", waste->cause, unit.approximate(waste->saving)) : "-";
}

/// A `title` of none leaves the first column out.
void add_group_rows(const run::GroupTotal& group, const std::optional<std::string>& title,
                    const terminal::EnergyUnit& unit, terminal::Table& table) {
  const auto add = [&](std::vector<std::string> cells) {
    if (title) cells.insert(cells.begin(), *title);
    table.add(cells);
  };
  if (group.energies.empty()) add({std::to_string(group.runs), "-", "-", "-", "-", "-"});
  for (const auto& [label, sum] : group.energies)
    add({sum.runs == group.runs ? std::to_string(sum.runs)
                                : fmt::format("{} of {}", sum.runs, group.runs),
         std::string(energy::name_of(label)), sum_energy_text(sum, unit), sum_cost_text(sum),
         sum_carbon_text(sum), sum_waste_text(sum, unit)});
}

terminal::Table table_of_total(const run::RunsTotal& total) {
  constexpr auto right = terminal::Table::Align::right;
  std::vector<terminal::Table::Column> columns = {{"runs", right},   {"label"},
                                                  {"energy", right}, {"cost", right},
                                                  {"CO2", right},    {"largest waste, at most"}};
  if (total.grouping)
    columns.insert(columns.begin(),
                   {.heading = std::string(run::grouping_names[std::size_t(*total.grouping)])});
  terminal::Table table(columns);
  base::Joules most;
  for (const auto& [label, sum] : total.all.energies) most = std::max(most, sum.total.energy);
  const terminal::EnergyUnit unit = terminal::unit_for(most);
  for (const run::GroupTotal& group : total.groups)
    add_group_rows(group, group.key.empty() ? "(unknown)" : group.key, unit, table);
  if (total.grouping) table.rule();
  add_group_rows(total.all, total.grouping ? std::optional<std::string>("all") : std::nullopt, unit,
                 table);
  return table;
}

bool shows_partial_sum(const run::GroupTotal& all) {
  return std::ranges::any_of(all.energies, [](const auto& labelled) {
    const run::EnergySum& sum = labelled.second;
    return sum.is_partial || (sum.cost.value && sum.is_partial_in(sum.cost)) ||
           (sum.carbon.value && sum.is_partial_in(sum.carbon));
  });
}

}  // namespace

// The table is never cut, because similar names would look the same.
std::string runs_total_text(const run::RunsTotal& total, terminal::Look look, std::size_t columns) {
  std::string text = table_of_total(total).text(look);
  if (shows_partial_sum(total.all)) text += "> marks a partial sum\n";
  for (const std::string& remark : total.remarks) text += terminal::set_in(remark, 0, columns);
  return text;
}

}  // namespace parajoule::summary
