// How do these runs compare with published ones?

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

struct AttributedPoint {
  std::string origin;
  Point point;
};

/// Equal configurations become neighbours.
std::vector<AttributedPoint> own_and_published(const Request& request) {
  std::vector<Point> published;
  for (const Published& each : request.published)
    published.insert(published.end(), each.points.begin(), each.points.end());
  std::vector<AttributedPoint> all;
  for (const Point& point : distinct(request.points)) all.push_back({"this study", point});
  for (const Point& point : distinct(published)) all.push_back({"published", point});
  std::ranges::stable_sort(all, {}, [](const AttributedPoint& each) {
    return std::tuple(each.point.devices, each.point.local_batch.value_or(0),
                      each.point.data_set.value_or(0));
  });
  return all;
}

/// The label of the energy with what it covers: "measured, GPUs alone".
std::string energy_basis(const Point& point) {
  if (!point.energy_kwh) return "-";
  const std::string_view parts = metered_parts(point);
  return fmt::format("{}{}{}{}", point.label, parts.empty() ? "" : ", ", parts,
                     point.partial.empty() ? "" : ", part of the time");
}

/// The CSV does not round a quotient to the digits of its inputs: 2 hours would be 100 minutes.
Cell quotient_cell(const std::optional<Derived>& number) {
  std::optional<Derived> exact = number;
  if (exact) exact->half_unit = 0;
  Cell cell = cell_of(exact);
  cell.number = number;
  return cell;
}

Table published_table(const std::vector<AttributedPoint>& all, const Units& units) {
  Table table{.id = "published_runs",
              .title = "This study beside the published results",
              .columns = {{"origin", "origin"},
                          {"devices", "devices"},
                          {"local batch", "local_batch_size"},
                          {"data set", "dataset_samples"},
                          {.heading = "epochs", .csv = "epochs", .once = true},
                          {"wall time, " + units.time.name, "wall_minutes", true},
                          {"energy, " + units.energy.name, "energy_kwh", true},
                          {units.power.name + "h per device hour", "kwh_per_device_hour", true},
                          {"energy is", "energy_is"},
                          {"hardware", "hardware"},
                          {"series", "series"},
                          {.heading = "repeats", .csv = "repeats", .once = true}},
              .notes = {"Compare energies only if they cover the same parts of the machine. ± is "
                        "half of the 95 % interval of the mean over the repeats."}};
  for (const auto& [origin, point] : all)
    table.rows.push_back({{origin},
                          {point.devices > 0 ? fmt::to_string(point.devices) : "-"},
                          cell_of(point.local_batch),
                          cell_of(point.data_set),
                          cell_of(point.epochs),
                          quotient_cell(in(units.time, wall_minutes(point))),
                          cell_of(in(units.energy, energy_kwh(point))),
                          quotient_cell(in(units.power, energy_per_device_hour(point))),
                          {energy_basis(point)},
                          {point.hardware},
                          {point.series},
                          {fmt::to_string(point.repeats)}});
  return table;
}

Figure published_figure(const std::vector<AttributedPoint>& all, const Unit& unit) {
  std::map<std::string, std::vector<Mark>> marks;
  for (const auto& [origin, point] : all) {
    const auto hours = device_hours(point);
    const auto energy = in(unit, energy_kwh(point));
    if (!hours || !energy) continue;
    const std::string name =
        origin == "published" ? origin : fmt::format("{} ({})", origin, energy_basis(point));
    marks[name].push_back({hours->value, energy->value, energy->half_width.value_or(0)});
  }
  Figure figure{.id = "published-energy",
                .title = "Energy of this study and of the published runs",
                .x = "device hours",
                .y = "energy, " + unit.name,
                .log_x = true,
                .log_y = true};
  for (const auto& [name, of_curve] : marks) figure.curves.push_back({name, of_curve});
  return figure;
}

}  // namespace

void add_published(const Request& request, Page& page) {
  if (request.published.empty()) return;
  Section section{.id = "published", .title = "How do these runs compare with published ones?"};
  for (const Published& each : request.published)
    section.say(
        fmt::format("Source of the published results, which only this section uses: {}{} {}",
                    each.source, each.source.ends_with('.') ? "" : ".", each.note));
  if (!request.simulated.empty()) section.say("In this study: " + basis_text(request.simulated));
  const bool is_scaled = add_scaled_to_published(request, section);
  const auto all = own_and_published(request);
  if (Figure figure = published_figure(all, request.units.energy);
      std::ranges::contains(figure.curves, "published", &Curve::name))
    section.parts.emplace_back(std::move(figure));
  section.parts.emplace_back(published_table(all, request.units));
  std::get<Table>(section.parts.back()).aside = is_scaled;
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
