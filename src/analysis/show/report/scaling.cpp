// Time, speed-up, efficiency, energy and quality against the number of devices.

#include <algorithm>
#include <cmath>
#include <functional>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "analysis/statistics/decimal.h"
#include "analysis/statistics/onset.h"

namespace parajoule::report {
namespace {

template <class Number>
bool constant(const std::vector<Point>& points, Number number, double tolerance = 0) {
  std::vector<double> values;
  for (const Point& point : points) {
    const std::optional<double> value = std::invoke(number, point);
    if (!value) return false;
    values.push_back(*value);
  }
  if (values.empty()) return false;
  const auto [least, most] = std::ranges::minmax_element(values);
  return *most - *least <= tolerance * *most;
}

Table table_of(const Series& series, std::size_t number, const Unit& energy) {
  Table table{.id = fmt::format("scaling-{}", number + 1),
              .title = fmt::format("{}: {}", series.name, regime_of(series.points)),
              .columns = configuration_columns(
                  {{"wall time, min", "wall_minutes", true},
                   {"device hours", "device_hours", true},
                   {"speed-up", "speed_up", true},
                   {"efficiency", "efficiency", true},
                   {"energy, " + energy.name, "energy_kwh", true},
                   {"energy per node, " + energy.name, "energy_per_node_kwh", true}})};
  const bool quality = std::ranges::any_of(series.points, [](auto& p) { return bool(p.error); });
  if (quality) table.columns.push_back({name_of_error(series.points), "error", true});
  for (const Point& point : series.points) {
    auto cells = configuration_cells(point);
    const Point& first = series.points.front();
    const double ideal = double(point.devices) / std::max(1, first.devices);
    for (const auto& number_of :
         {wall_minutes(point), device_hours(point), speed_up(first, point, ideal),
          speed_up(first, point, 1), in(energy, energy_kwh(point)),
          in(energy, energy_per_node(point))})
      cells.push_back(cell_of(number_of));
    if (quality) cells.push_back(cell_of(final_error(point)));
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
bool any_scales(const std::vector<Series>& all, Number Point::* number) {
  return std::ranges::any_of(all, [&](const Series& series) {
    return std::ranges::any_of(series.points, [&](const Point& point) {
      return point.*number != series.points.front().*number;
    });
  });
}

Figure figure_of(const std::vector<Series>& all, std::string id, std::string title,
                 const PointNumber& number, const Unit& unit) {
  const auto devices = [](const Point& point) { return Derived{double(point.devices), 0}; };
  Figure figure{.id = std::move(id),
                .title = std::move(title),
                .x = "devices",
                .y = unit.name,
                .log_x = true,
                .log_y = true,
                .curves = series_curves(all, devices, number, unit)};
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
    std::vector<statistics::AtBatch> rows;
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
    const statistics::Degradation found = degradation(rows);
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

std::vector<Column> configuration_columns(const std::vector<Column>& more) {
  std::vector<Column> columns = {{"devices", "devices", false, true},
                                 {"local batch", "local_batch_size", false, true},
                                 {"global batch", "global_batch_size", false, true},
                                 {"data set", "dataset_samples", false, true},
                                 {"repeats", "repeats", false, true}};
  columns.insert(columns.end(), more.begin(), more.end());
  return columns;
}

std::vector<Cell> configuration_cells(const Point& point, const std::vector<Cell>& more) {
  std::vector<Cell> cells = {
      {point.devices > 0 ? std::to_string(point.devices) : "-", "", anchor_of(point)},
      cell_of(point.local_batch),
      cell_of(point.global_batch),
      cell_of(point.data_set),
      repeats_cell(point)};
  cells.insert(cells.end(), more.begin(), more.end());
  return cells;
}

std::vector<Curve> series_curves(const std::vector<Series>& all, const PointNumber& x,
                                 const PointNumber& y, const Unit& unit) {
  std::vector<Curve> curves;
  for (const Series& series : all) {
    Curve& curve = curves.emplace_back(Curve{.name = series.name, .marks = {}});
    for (const Point& point : series.points)
      if (const auto at = x(point), value = in(unit, y(point)); at && value)
        curve.marks.push_back({at->value, value->value, value->half_width.value_or(0)});
  }
  return curves;
}

Cell coefficient_cell(const Unit& unit, const statistics::Coefficient& coefficient) {
  return cell_of(in(unit, Derived{coefficient.estimate, 0, coefficient.half_width}));
}

std::string name_of_error(const std::vector<Point>& points) {
  for (const Point& point : points)
    if (point.error && !point.error_name.empty()) return point.error_name;
  return "error";
}

std::string regime_of(const std::vector<Point>& points) {
  if (points.size() < 2) return "one configuration";
  const auto per_device = [](auto& p) {
    return p.data_set ? std::optional(*p.data_set / p.devices) : std::nullopt;
  };
  std::string words;
  if (constant(points, &Point::data_set))
    words = "constant data set";
  else if (constant(points, per_device, 0.001))
    words = "data set scaled with the devices";
  else if (std::ranges::any_of(points, [](auto& p) { return p.data_set.has_value(); }))
    words = "data sets of several sizes";
  else
    words = "data set unknown";
  if (constant(points, &Point::local_batch))
    words += fmt::format(", local batch {:.0f}", *points.front().local_batch);
  if (constant(points, &Point::global_batch))
    words += fmt::format(", global batch {:.0f}", *points.front().global_batch);
  return words;
}

void add_scaling(const Request& request, Page& page) {
  Section section{.id = "scaling", .title = "How do time and energy scale?"};
  const auto all = series_of(request.points);
  section.parts.emplace_back(figure_of(all, "wall-time", "Wall time", wall_minutes, {"minutes"}));
  const Unit& energy = request.units.energy;
  section.parts.emplace_back(figure_of(all, "energy", "Energy", energy_kwh, energy));
  for (std::size_t i = 0; i < all.size(); ++i)
    section.parts.emplace_back(table_of(all[i], i, energy));
  add_quality(all, section);
  if (!request.relation.scaled)
    for (auto& part : section.parts)
      if (auto* figure = std::get_if<Figure>(&part)) figure->aside = true;
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
