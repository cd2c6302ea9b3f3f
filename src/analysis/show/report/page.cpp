#include "analysis/show/report/page.h"

#include <algorithm>
#include <cctype>
#include <cmath>

#include <fmt/format.h>

#include "analysis/statistics/decimal.h"

namespace parajoule::report {

bool Section::says_something() const {
  return !aside && std::ranges::any_of(parts, [](const auto& part) {
    const auto* table = std::get_if<Table>(&part);
    const auto* figure = std::get_if<Figure>(&part);
    return !(table && table->aside) && !(figure && (figure->aside || figure->svg.empty()));
  });
}

std::string Overview::Finding::text() const {
  std::string all = title + '.';
  for (const std::string& part : {evidence, remedy, saving})
    if (!part.empty()) all += ' ' + part;
  return all;
}

Cell cell_of(const std::optional<Derived>& number) {
  if (!number) return {"-"};
  Cell cell{.text = supported(number->value, number->half_unit), .number = number};
  if (!number->half_width) return cell;
  const std::string both = supported(number->value, number->half_unit, *number->half_width);
  constexpr std::string_view sign = " ± ";
  const std::size_t at = both.find(sign);
  cell.text = both.substr(0, at);
  if (at != std::string::npos) cell.spread = both.substr(at + sign.size());
  return cell;
}

Cell fine_cell_of(const std::optional<Derived>& number) {
  Cell cell = cell_of(number);
  if (number) cell.text = supported(number->value, number->half_unit);
  return cell;
}

Cell cell_of(double value, double half_unit) {
  return cell_of(std::optional(Derived{value, half_unit}));
}

Cell cell_of(const std::optional<double>& count) {
  return {count ? fmt::format("{:.0f}", *count) : "-"};
}

Cell word_cell(const std::string& text) { return {text.empty() ? "-" : text}; }

Cell repeats_cell(const Point& point) {
  return {fmt::format("{}{}", point.repeats, point.preliminary() ? " †" : ""), "",
          anchor_of(point)};
}

std::string anchor_of(const Point& point) {
  std::string anchor = "behind";
  for (const std::string& part :
       {point.series, point.hardware, point.label, std::to_string(point.devices),
        fmt::format("{:.0f}", point.local_batch.value_or(0)),
        fmt::format("{:.0f}", point.global_batch.value_or(0)),
        fmt::format("{:.0f}", point.data_set.value_or(0)),
        fmt::format("{:.0f}", point.epochs.value_or(0))}) {
    anchor += '-';
    for (const char letter : part)
      anchor += std::isalnum(static_cast<unsigned char>(letter)) ? letter : '_';
  }
  return anchor;
}

std::string name_of(const Point& point) {
  if (!point.local_batch) return fmt::format("{} devices", point.devices);
  return fmt::format("{} × {:.0f}", point.devices, *point.local_batch);
}

std::string count_text(double count) {
  std::string text = fmt::format("{:.0f}", count);
  for (int at = int(text.size()) - 3; at > (count < 0 ? 1 : 0); at -= 3)
    text.insert(std::size_t(at), " ");
  return text;
}

}  // namespace parajoule::report
