#include "analysis/report/study_page.h"

#include <algorithm>

#include "analysis/report/sections.h"

namespace parajoule::report {
namespace {

/// Devices by the name that people use for them, where something is an hour of them or for each.
void call_devices(std::string& text, const std::string& device) {
  constexpr std::string_view general = "device";
  const auto is_meant = [&](std::size_t at) {
    return text.compare(at, general.size() + 5, "device hour") == 0 ||
           (at >= 4 && text.compare(at - 4, 4, "per ") == 0);
  };
  for (std::size_t at = text.find(general); at != std::string::npos; at = text.find(general, at)) {
    if (is_meant(at)) text.replace(at, general.size(), device);
    ++at;
  }
}

/// Where rows have one name, their number of devices tells them apart: a phone must show it.
void put_devices_first(Table& table) {
  const auto name = [](const std::vector<Cell>& row) { return row[0].text; };
  const auto devices = std::ranges::find(table.columns, "devices", &Column::csv);
  if (devices == table.columns.end() ||
      std::ranges::adjacent_find(table.rows, {}, name) == table.rows.end())
    return;
  const auto at = devices - table.columns.begin();
  std::rotate(table.columns.begin() + 1, devices, devices + 1);
  for (auto& row : table.rows) std::rotate(row.begin() + 1, row.begin() + at, row.begin() + at + 1);
}

void make_readable(Table& table, const std::string& device) {
  for (Column& column : table.columns)
    if (column.heading == "devices") column.heading = device + "s";
  if (table.id == "runs" || table.id == "target" || table.id.starts_with("scaling-") ||
      table.id.starts_with("figures-"))
    mark_vague_intervals(table);
  tidy(table);
  if (table.id == "runs") put_devices_first(table);
  if (table.id.starts_with("uses")) leave_out_zeros(table);
  if (table.id == "runs" || table.id == "predictions") stand_up(table);
  call_devices(table.title, device);
  for (Column& column : table.columns) call_devices(column.heading, device);
  for (std::string& note : table.notes) call_devices(note, device);
}

void make_readable(Figure& figure, const std::string& device) {
  for (std::string* text : {&figure.title, &figure.x, &figure.y, &figure.note})
    call_devices(*text, device);
  if (figure.x == "devices") figure.x = device + "s";
}

void make_readable(Paragraph& paragraph, const std::string& device) {
  call_devices(paragraph.text, device);
}

/// Gives each series one colour in all figures, by whichever name they call it. The configurations
/// of a single series get one each.
void assign_colours(const Request& request, Page& page) {
  std::map<std::string, std::size_t> colours;
  for (const Point& point : request.points) colours.emplace(point.series, colours.size());
  const bool single = colours.size() == 1;
  std::size_t used = single ? 0 : colours.size();
  for (const auto& [name, series, point] : named_points(request))
    colours.emplace(name, single ? used++ : colours[point.series]);
  for (Section& section : page.sections)
    for (auto& part : section.parts) {
      auto* figure = std::get_if<Figure>(&part);
      const auto known = [&](const Curve& curve) { return colours.contains(curve.name); };
      if (!figure || std::ranges::none_of(figure->curves, known)) continue;
      std::map<std::string, std::size_t> others;
      for (Curve& curve : figure->curves)
        curve.colour = known(curve)
                           ? colours[curve.name]
                           : others.emplace(curve.name, used + others.size()).first->second;
    }
}

Page page_of(const Request& request) {
  Page page{.title = request.relation.scaled ? "Time and energy of parallel training"
                                             : "Time and energy of these runs"};
  if (request.points.size() == 1)
    page.title = "Time and energy of " + request.points.front().series;
  for (const auto add : sections) add(request, page);
  return page;
}

}  // namespace

Pages study_pages(Request request) {
  for (Point& point : request.points)
    if (!point.devices_per_node) {
      point.devices_per_node = request.assumed.devices_per_node;
      request.nodes_assumed = true;
    }
  request.relation = relation_of(request.points);
  request.device = name_of_device(request.points);
  Pages pages;
  pages.kept = page_of(request);
  request.units = fitting_units(request.points);
  pages.shown = page_of(request);
  assign_colours(request, pages.shown);
  for (Section& section : pages.shown.sections)
    for (auto& part : section.parts)
      std::visit([&](auto& one) { make_readable(one, request.device); }, part);
  return pages;
}

}  // namespace parajoule::report
