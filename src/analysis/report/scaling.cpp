// Time, speed-up, efficiency, energy and quality against the number of devices.

#include <algorithm>
#include <cmath>
#include <functional>

#include <fmt/format.h>

#include "analysis/report/decimal.h"
#include "analysis/report/onset.h"
#include "analysis/report/sections.h"

namespace parajoule::report {
namespace {

template <class Number>
bool constant(const std::vector<Point>& points, Number number, double tolerance) {
  std::vector<double> values;
  for (const Point& point : points) {
    const std::optional<double> value = number(point);
    if (!value) return false;
    values.push_back(*value);
  }
  if (values.empty()) return false;
  const auto [least, most] = std::ranges::minmax_element(values);
  return *most - *least <= tolerance * *most;
}

/// "top-1 error, %", as the first run that has one calls it.
std::string name_of_error(const Series& series) {
  for (const Point& point : series.points)
    if (point.error && !point.error_name.empty()) return point.error_name;
  return "error";
}

Table table_of(const Series& series, std::size_t number, const Unit& energy) {
  Table table{.id = fmt::format("scaling-{}", number + 1),
              .title = fmt::format("{}: {}", series.name, regime_of(series.points)),
              .columns = configuration_columns()};
  for (const Column& column :
       std::vector<Column>{{"wall time, min", "wall_minutes", true},
                           {"device hours", "device_hours", true},
                           {"speed-up", "speed_up", true},
                           {"efficiency", "efficiency", true},
                           {"energy, " + energy.name, "energy_kwh", true},
                           {"energy per node, " + energy.name, "energy_per_node_kwh", true}})
    table.columns.push_back(column);
  const bool quality = std::ranges::any_of(series.points, [](auto& p) { return bool(p.error); });
  if (quality) table.columns.push_back({name_of_error(series), "error", true});
  for (const Point& point : series.points) {
    auto cells = configuration_cells(point);
    const Point& first = series.points.front();
    const double ideal = double(point.devices) / std::max(1, first.devices);
    for (const auto& number_of :
         {wall_minutes(point), device_hours(point), speed_up(first, point, ideal),
          speed_up(first, point, 1), in(energy, energy_kwh(point)),
          in(energy, energy_per_node(point))})
      cells.push_back(cell_of(number_of));
    if (quality && point.error) {
      Derived error{.value = point.error->mean, .half_unit = point.error->half_unit};
      error.half_width = half_width({point.error->mean, point.error->deviation, point.repeats});
      cells.push_back(cell_of(std::optional(error)));
    } else if (quality) {
      cells.push_back({"-"});
    }
    table.rows.push_back(std::move(cells));
  }
  table.notes = {
      "Speed-up: samples per second relative to the first row. Efficiency: the same per device. ± "
      "is half of Student's 95 % interval of the mean over the repeats."};
  table.aside = true;  // `runs` has these numbers for a person
  return table;
}

/// Whether a number differs within a series, so that a figure against it shows something.
template <class Number>
bool any_scales(const std::vector<Series>& all, Number Point::*number) {
  return std::ranges::any_of(all, [&](const Series& series) {
    return std::ranges::any_of(series.points, [&](const Point& point) {
      return point.*number != series.points.front().*number;
    });
  });
}

Figure figure_of(const std::vector<Series>& all, std::string id, std::string title,
                 const std::function<std::optional<Derived>(const Point&)>& number, std::string y) {
  Figure figure{.id = std::move(id),
                .title = std::move(title),
                .x = "devices",
                .y = std::move(y),
                .log_x = true,
                .log_y = true};
  for (const Series& series : all) {
    Curve curve{.name = series.name, .marks = {}};
    for (const Point& point : series.points)
      if (const auto value = number(point))
        curve.marks.push_back({double(point.devices), value->value, value->half_width.value_or(0)});
    figure.curves.push_back(std::move(curve));
  }
  figure.note = "Means; bars are 95 % intervals over the repeats, where there are any.";
  figure.aside = !any_scales(all, &Point::devices);
  return figure;
}

void add_quality(const std::vector<Series>& all, Section& section) {
  Figure figure{.id = "quality",
                .title = "From which global batch size does quality degrade?",
                .x = "global batch size",
                .y = "error",
                .log_x = true};
  for (const Series& series : all) {
    std::vector<AtBatch> rows;
    Curve curve{.name = series.name, .marks = {}};
    for (const Point& point : series.points)
      if (point.error && point.global_batch) {
        const Sample sample{point.error->mean, point.error->deviation, point.repeats};
        rows.push_back({*point.global_batch, sample});
        curve.marks.push_back({*point.global_batch, sample.mean, half_width(sample).value_or(0)});
        figure.y = point.error_name;
      }
    if (rows.empty()) continue;
    figure.curves.push_back(std::move(curve));
    const Degradation found = degradation(rows);
    if (found.onset)
      section.say(
          fmt::format("{}: quality degrades from a global batch size of {:.0f}, where the error is "
                      "higher by {} (one-sided Welch tests against the smallest batch size, p = "
                      "{:.2g} after Holm's correction).",
                      series.name, found.onset->global_batch_size,
                      supported(found.onset->worse_by, 0), found.onset->p));
    else if (found.tested > 0)
      section.say(
          fmt::format("{}: quality does not degrade significantly with the batch size ({} tests).",
                      series.name, found.tested));
  }
  if (figure.curves.empty()) return;
  figure.aside = !any_scales(all, &Point::global_batch);
  section.parts.emplace_back(std::move(figure));
}

}  // namespace

std::vector<Column> configuration_columns() {
  return {{"devices", "devices", false, true},
          {"local batch", "local_batch_size", false, true},
          {"global batch", "global_batch_size", false, true},
          {"data set", "dataset_samples", false, true},
          {"repeats", "repeats", false, true}};
}

std::vector<Cell> configuration_cells(const Point& point) {
  return {{point.devices > 0 ? std::to_string(point.devices) : "-", "", anchor_of(point)},
          cell_of(point.local_batch),
          cell_of(point.global_batch),
          cell_of(point.data_set),
          repeats_cell(point)};
}

std::string regime_of(const std::vector<Point>& points) {
  if (points.size() < 2) return "one configuration";
  std::string words;
  if (constant(
          points, [](auto& p) { return p.data_set; }, 0))
    words = "constant data set";
  else if (constant(
               points,
               [](auto& p) {
                 return p.data_set ? std::optional(*p.data_set / p.devices) : std::nullopt;
               },
               0.001))
    words = "data set scaled with the devices";
  else if (std::ranges::any_of(points, [](auto& p) { return p.data_set.has_value(); }))
    words = "data sets of several sizes";
  else
    words = "data set unknown";
  if (constant(
          points, [](auto& p) { return p.local_batch; }, 0))
    words += fmt::format(", local batch {:.0f}", *points.front().local_batch);
  if (constant(
          points, [](auto& p) { return p.global_batch; }, 0))
    words += fmt::format(", global batch {:.0f}", *points.front().global_batch);
  return words;
}

void add_scaling(const Request& request, Page& page) {
  Section section{.id = "scaling", .title = "How do time and energy scale?"};
  const auto all = series_of(request.points);
  section.parts.emplace_back(figure_of(all, "wall-time", "Wall time", wall_minutes, "minutes"));
  const Unit& energy = request.units.energy;
  section.parts.emplace_back(figure_of(
      all, "energy", "Energy", [&](const Point& point) { return in(energy, energy_kwh(point)); },
      energy.name));
  for (std::size_t i = 0; i < all.size(); ++i)
    section.parts.emplace_back(table_of(all[i], i, energy));
  add_quality(all, section);
  if (!request.relation.scaled)
    for (auto& part : section.parts)
      if (auto* figure = std::get_if<Figure>(&part)) figure->aside = true;
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
