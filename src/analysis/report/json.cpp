#include "analysis/report/json.h"

#include <cmath>
#include <ostream>

#include "analysis/report/decimal.h"
#include "base/json.h"

namespace parajoule::report {
namespace {

using Json = nlohmann::ordered_json;

/// A number where the text is one; what is there for the eye is left out.
Json value_of(std::string text) {
  if (text == "-" || text.empty()) return nullptr;
  if (const std::size_t at = text.find(" †"); at != std::string::npos) text.erase(at);
  const auto number = decimal_of(text.starts_with('+') ? text.substr(1) : text);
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

}  // namespace

void write_json(const Page& page, std::ostream& out) {
  Json sections = Json::array();
  for (const Section& section : page.sections) sections.push_back(json_of(section));
  std::vector<std::string> supported = page.answer;
  supported.insert(supported.end(), page.supported.begin(), page.supported.end());
  const Json all = {{"format", "parajoule report"},
                    {"version", 1},
                    {"title", page.title},
                    {"answer", page.answer},
                    {"supported", supported},
                    {"not_supported", page.not_supported},
                    {"sections", std::move(sections)}};
  // Names out of files may hold any bytes.
  out << base::json_text(all, 1) << '\n';
}

}  // namespace parajoule::report
