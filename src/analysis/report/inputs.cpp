// What the page is made of: the records behind each row, what was missing, what is preliminary.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/report/sections.h"

namespace parajoule::report {
namespace {

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

Table behind(const Request& request) {
  Table table{
      .id = "behind", .title = "The records behind each row", .columns = {{"series", "series"}}};
  for (const Column& column : configuration_columns()) table.columns.push_back(column);
  for (const Column& column : std::vector<Column>{
           {"hardware", "hardware"}, {"label", "label"}, {"seeds", "seeds"}, {"from", "records"}})
    table.columns.push_back(column);
  for (const Point& point : request.points) {
    std::vector<Cell> cells = {{.text = point.series, .anchor = anchor_of(point)}};
    for (Cell& cell : configuration_cells(point)) cells.push_back(std::move(cell));
    for (Cell& cell : cells) cell.link.clear();
    cells.push_back({point.hardware.empty() ? "-" : point.hardware});
    cells.push_back({point.label});
    cells.push_back({point.seeds.empty() ? "-" : joined(point.seeds)});
    cells.push_back({joined(point.behind)});
    table.rows.push_back(std::move(cells));
  }
  // A column that is the same in all rows is not shown, nor are its daggers.
  const auto single = std::ranges::count_if(request.points, &Point::preliminary);
  if (single > 0 && (single < std::ssize(request.points) || single == 1))
    table.notes.emplace_back("† means a single run, whose numbers are preliminary.");
  if (std::ranges::any_of(request.points, [](const Point& point) {
        return !point.preliminary() && !point.seeds.empty();
      }))
    table.notes.emplace_back(
        "Repeats with the same seed show how much the hardware varies; repeats with different "
        "seeds also show how much the training varies.");
  return table;
}

}  // namespace

void add_inputs(const Request& request, Page& page) {
  Section section{.id = "inputs", .title = "Which records is this page based on?"};
  const auto single = std::ranges::count_if(request.points, &Point::preliminary);
  if (single > 0 && request.points.size() > 1 && request.points.front().label != "simulated")
    page.not_supported.push_back(
        single == std::ssize(request.points)
            ? "Each configuration ran only once, so nothing here has error bars."
            : fmt::format("{} of {} configurations ran only once: they have no error bars and are "
                          "left out of tests.",
                          single, request.points.size()));
  if (!request.missing.empty()) {
    Table table{
        .id = "missing", .title = "What could not be used", .columns = {{"what and why", "cause"}}};
    for (const std::string& line : request.missing) table.rows.push_back({{line}});
    section.parts.emplace_back(std::move(table));
  }
  section.parts.emplace_back(behind(request));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
