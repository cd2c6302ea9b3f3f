#include "analysis/show/report/write_page.h"

#include <algorithm>
#include <cmath>
#include <ostream>

#include "analysis/show/report/gnuplot.h"
#include "analysis/show/report/html.h"
#include "analysis/show/report/page_folder.h"
#include "analysis/statistics/decimal.h"
#include "base/json.h"
#include "runs/terminal/output_file.h"

namespace parajoule::report {
namespace {

// The page for programs: docs/report.schema.json.

using Json = nlohmann::ordered_json;

/// A number where the text is one; what is there for the eye is left out.
Json value_of(std::string text) {
  if (text == "-" || text.empty()) return nullptr;
  if (const std::size_t at = text.find(" †"); at != std::string::npos) text.erase(at);
  const auto number = statistics::decimal_of(text.starts_with('+') ? text.substr(1) : text);
  if (!number) return text;
  if (number->value == std::floor(number->value) && std::fabs(number->value) < 1e15 &&
      text.find('.') == std::string::npos)
    return std::int64_t(number->value);
  return number->value;
}

Json json_of(const Table& table) {
  Json columns = Json::array(), rows = Json::array();
  for (const Column& column : table.columns)
    if (!column.csv.empty()) columns.push_back({{"name", column.csv}, {"heading", column.heading}});
  for (const auto& row : table.rows) {
    Json cells = Json::object();
    for (std::size_t i = 0; i < table.columns.size() && i < row.size(); ++i) {
      if (table.columns[i].csv.empty()) continue;
      cells[table.columns[i].csv] = value_of(row[i].text);
      if (table.columns[i].spread)
        cells[table.columns[i].csv + "_half_width_95"] = value_of(row[i].spread);
    }
    rows.push_back(std::move(cells));
  }
  return {{"id", table.id},
          {"title", table.title},
          {"columns", std::move(columns)},
          {"rows", std::move(rows)},
          {"notes", table.notes}};
}

Json json_of(const Figure& figure) {
  Json curves = Json::array();
  for (const Curve& curve : figure.curves) {
    Json marks = Json::array();
    for (const Mark& mark : curve.marks)
      if (std::isfinite(mark.x) && std::isfinite(mark.y))
        marks.push_back({{"x", mark.x}, {"y", mark.y}, {"half_width_95", mark.half_width}});
    curves.push_back({{"name", curve.name}, {"marks", std::move(marks)}});
  }
  return {{"id", figure.id}, {"title", figure.title},       {"x", figure.x},
          {"y", figure.y},   {"curves", std::move(curves)}, {"note", figure.note}};
}

Json json_of(const Section& section) {
  Json said = Json::array(), tables = Json::array(), figures = Json::array();
  for (const auto& part : section.parts) {
    if (const auto* paragraph = std::get_if<Paragraph>(&part)) said.push_back(paragraph->text);
    if (const auto* table = std::get_if<Table>(&part)) tables.push_back(json_of(*table));
    if (const auto* figure = std::get_if<Figure>(&part)) figures.push_back(json_of(*figure));
  }
  return {{"id", section.id},
          {"title", section.title},
          {"said", std::move(said)},
          {"tables", std::move(tables)},
          {"figures", std::move(figures)}};
}

void write_json(const Page& page, std::ostream& out) {
  Json sections = Json::array();
  for (const Section& section : page.sections) sections.push_back(json_of(section));
  std::vector<std::string> supported = page.answer;
  supported.insert(supported.end(), page.supported.begin(), page.supported.end());
  if (page.overview)
    for (const Overview::Job& job : page.overview->jobs)
      for (const Overview::Finding& finding : job.findings)
        supported.push_back(job.name + ": " + finding.text());
  Json all = {{"format", "parajoule report"},
              {"version", 1},
              {"title", page.title},
              {"answer", page.answer},
              {"supported", supported},
              {"not_supported", page.not_supported},
              {"sections", std::move(sections)}};
  if (page.verdict) all["verdict"] = verdict_json(*page.verdict);
  // Names out of files may hold any bytes.
  out << base::json_text(all, 1) << '\n';
}

// The files.

/// Whole or not at all: a browser or a program may read the former one meanwhile.
template <class Write>
void write_file(const std::filesystem::path& file, Write write) {
  terminal::OutputFile output(file);
  write(output.text());
  output.end();
}

PageFiles files_of_every_page() { return {"index.html", "summary.md", "report.json"}; }

std::string file_of(const Table& table) { return "tables/" + table.id + ".csv"; }

}  // namespace

void make_page_folder(const std::filesystem::path& folder) {
  check_page_folder(folder, files_of_every_page());
}

std::string write_page(Pages pages, const std::filesystem::path& folder) {
  auto& [shown, kept] = pages;
  std::vector<Figure*> figures;
  for (Section& section : shown.sections)
    for (auto& part : section.parts)
      if (auto* figure = std::get_if<Figure>(&part)) figures.push_back(figure);
  std::vector<const Table*> tables;
  for (const Section& section : kept.sections)
    for (const auto& part : section.parts)
      if (const auto* table = std::get_if<Table>(&part)) tables.push_back(table);
  PageFiles files = files_of_every_page();
  for (const Table* table : tables) files.insert(file_of(*table));
  for (const std::string& name : files_drawn_for(figures)) files.insert("figures/" + name);
  const PageFolder claimed(folder, std::move(files));
  const std::string left_out = draw(figures, folder / "figures");
  // The page itself lacks only maps.
  if (!left_out.empty() &&
      std::ranges::any_of(figures, [](const Figure* figure) { return figure->maps.has_value(); }))
    for (Page* copy : {&shown, &kept})
      copy->not_supported.push_back("In this copy of the page, " + left_out + ".");
  for (const Table* table : tables)
    write_file(folder / file_of(*table), [&](std::ostream& out) { write_csv(*table, out); });
  write_file(folder / "summary.md", [&](std::ostream& out) { write_markdown(shown, out); });
  write_file(folder / "report.json", [&](std::ostream& out) { write_json(kept, out); });
  write_file(folder / "index.html", [&](std::ostream& out) { write_html(shown, out); });
  return left_out;
}

}  // namespace parajoule::report
