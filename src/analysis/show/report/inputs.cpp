// What the page is made of: the records behind each row, what was missing, what is preliminary.

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

Table behind(const Request& request) {
  Table table{
      .id = "behind",
      .title = "The records behind each row",
      .columns = configuration_columns(
          {{"hardware", "hardware"}, {"label", "label"}, {"seeds", "seeds"}, {"from", "records"}})};
  table.columns.insert(table.columns.begin(), {"series", "series"});
  for (const Point& point : request.points) {
    auto cells = configuration_cells(
        point, {word_cell(point.hardware),
                {point.label},
                {point.seeds.empty() ? "-" : fmt::to_string(fmt::join(point.seeds, ", "))},
                {fmt::to_string(fmt::join(point.behind, ", "))}});
    for (Cell& cell : cells) cell.link.clear();
    cells.insert(cells.begin(), {.text = point.series, .anchor = anchor_of(point)});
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
  if (single > 0 && request.points.size() > 1 &&
      (request.points.front().label != "simulated" || request.points.front().has_steps))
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
  // The top of the page names the record of a single run.
  section.aside = request.versions.size() == 1 && request.points.front().behind.size() == 1 &&
                  request.missing.empty();
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
