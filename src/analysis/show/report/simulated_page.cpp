#include "analysis/show/report/simulated_page.h"

#include <algorithm>
#include <sstream>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

using AddSection = void (*)(const Request&, Page&);

constexpr std::size_t most_listed_configurations = 24;

bool is_for_programs(AddSection add, const Request& request) {
  const auto is_among = [&](std::initializer_list<AddSection> all) {
    return std::ranges::contains(all, add);
  };
  if (is_among(
          {add_energy_line, add_intensity, add_node_model, add_hardware, add_cost, add_coverage}))
    return true;
  // The totals of a plain simulation are those of as few steps as its method needs.
  if (add == add_runs && !std::ranges::all_of(request.points, &Point::has_steps)) return true;
  if (add == add_ranks && request.versions.empty()) return true;
  return request.points.size() > most_listed_configurations &&
         is_among({add_runs, add_uses, add_stages, add_staleness, add_scaling});
}

void mark_simulated(std::string& text) {
  if (!text.contains("imulated")) text += " (simulated)";
}

bool names_time_or_energy(std::string axis) {
  constexpr std::string_view words[] = {
      "time",    "energy", "power", "speed-up", "efficiency", "s", "ms", "second", "min",
      "minutes", "h",      "hour",  "hours",    "J",          "W", "kW", "Wh",     "kWh"};
  std::ranges::replace_if(axis, [](char letter) { return letter == ',' || letter == '/'; }, ' ');
  std::istringstream stream(axis);
  for (std::string word; stream >> word;)
    if (std::ranges::contains(words, word)) return true;
  return false;
}

/// Tables and figures are also files of their own, so each has to say it.
void add_basis(const std::string& basis, Table& table) {
  if (std::ranges::any_of(table.columns, names_time_or_energy, &Column::heading))
    mark_simulated(table.title);
  table.columns.push_back({.heading = "basis", .csv = "basis", .aside = true});
  for (std::vector<Cell>& row : table.rows) row.push_back({basis});
  if (table.id == "behind") table.aside = table.rows.size() > most_listed_configurations;
}

void add_basis(const std::string& basis, Figure& figure) {
  if (figure.drawing) mark_simulated(figure.title);
  for (std::string* axis : {&figure.x, &figure.y})
    if (names_time_or_energy(*axis)) mark_simulated(*axis);
  figure.note += (figure.note.empty() ? "" : " ") + basis;
}

void mark_stand_in(Figure& figure) {
  for (std::string* axis : {&figure.x, &figure.y})
    if (axis->contains("error") || axis->contains("loss")) *axis += " (stand-in)";
}

void add_basis(const std::string& /*basis*/, Paragraph& /*paragraph*/) {}

}  // namespace

void fill_simulated_page(const Request& request, Page& page) {
  Page for_programs;
  for (const AddSection add : sections)
    add(request, is_for_programs(add, request) ? for_programs : page);
  if (request.versions.empty())
    std::ranges::stable_partition(page.sections, [](const Section& section) {
      return section.id == "published" || section.id == "findings" ||
             section.id.starts_with("cluster-");
    });
  for (Section& section : for_programs.sections) {
    section.aside = true;
    page.sections.push_back(std::move(section));
  }
  mark_simulated(page.title);
  page.not_supported.emplace_back("All energies are simulated, not measured.");
  page.not_supported.emplace_back("Validation and checkpoints take no simulated time.");
  const bool has_stand_in = std::ranges::any_of(
      request.simulated, [](const SimulatedRun& run) { return !run.simulation.stand_in.empty(); });
  if (has_stand_in)
    page.not_supported.emplace_back(
        "The large model may bear stale gradients, compression and large batches better or worse "
        "than its stand-in.");
  const std::string basis = basis_text(request.simulated);
  for (Section& section : page.sections) {
    if (section.id == "published") continue;  // It has measurements too, and labels each number.
    for (auto& part : section.parts) {
      std::visit([&](auto& one) { add_basis(basis, one); }, part);
      if (has_stand_in && std::holds_alternative<Figure>(part))
        mark_stand_in(std::get<Figure>(part));
    }
  }
}

}  // namespace parajoule::report
