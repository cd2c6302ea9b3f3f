// Tables as a person reads them.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/page.h"
#include "runs/terminal/numbers.h"

namespace parajoule::report {
namespace {

constexpr int usual_digits = 3;  // of a number without an interval
constexpr int most_digits = 5;   // of the largest number of a column

/// Places before the point; of 0.05, -1.
int places_of(double value) { return value == 0 ? 0 : int(std::floor(std::log10(value))) + 1; }

/// Digits behind the point that a number deserves: one of its interval, or three of its own, and
/// none that the rounding of the input leaves open.
int decimals_of(const Derived& number) {
  const double spread = number.half_width.value_or(0);
  int decimals =
      spread > 0 ? 1 - places_of(spread) : usual_digits - places_of(std::fabs(number.value));
  if (number.half_unit > 0)
    decimals = std::min(decimals, int(std::ceil(-std::log10(2 * number.half_unit) - 1e-9)));
  return std::max(decimals, 0);
}

bool is_empty(const Cell& cell) { return cell.text.empty() || cell.text == "-"; }

std::string to_decimals(double value, int decimals) {
  std::string text = fmt::format("{:.{}f}", value, decimals);
  const bool zero = text.find_first_not_of("-0.") == std::string::npos;
  return zero && text.starts_with('-') ? text.substr(1) : text;
}

/// In a column from 0.278 Wh to 25.6 kWh the small ones would be 0.000.
int own_decimals(const Derived& number, int of_column) {
  constexpr int fewest_digits = 2;
  const int places = places_of(std::fabs(number.value));
  if (number.value == 0 || places > 0) return of_column;
  const int needed = fewest_digits - places;
  return std::max(of_column, std::min(needed, decimals_of(number)));
}

void align(Table& table, std::size_t column) {
  int decimals = 0, before = 1;
  for (const auto& row : table.rows)
    if (const auto& number = row[column].number; number && std::isfinite(number->value)) {
      decimals = std::max(decimals, decimals_of(*number));
      before = std::max(before, places_of(std::fabs(number->value)));
    }
  decimals = std::min(decimals, std::max(0, most_digits - before));
  for (auto& row : table.rows) {
    Cell& cell = row[column];
    if (!cell.number || !std::isfinite(cell.number->value)) continue;
    const bool sign = cell.text.starts_with('+');
    const int own = own_decimals(*cell.number, decimals);
    const double unit = std::pow(10.0, -own);
    cell.text = (sign ? "+" : "") + to_decimals(cell.number->value, own);
    // An interval is never shown smaller than it is, least of all as zero.
    if (!cell.spread.empty() && cell.number->half_width)
      cell.spread = to_decimals(std::ceil(*cell.number->half_width / unit - 1e-9) * unit, own);
  }
}

bool all_alike(const Table& table, std::size_t column) {
  return std::ranges::all_of(table.rows, [&](const auto& row) {
    return row[column].text == table.rows.front()[column].text;
  });
}

bool is_zero(const Cell& cell) {
  return !cell.text.empty() && cell.text.find_first_not_of("0.") == std::string::npos;
}

}  // namespace

void mark_vague_intervals(Table& table) {
  bool any = false;
  for (auto& row : table.rows)
    for (std::size_t i = 0; i < row.size(); ++i) {
      Cell& cell = row[i];
      if (table.columns[i].aside || cell.spread.empty() || !cell.number) continue;
      if (cell.number->value <= 0 || cell.number->half_width <= cell.number->value) continue;
      cell.text = "≈" + terminal::to_digits(cell.number->value, 2);
      cell.spread.clear();
      cell.number.reset();
      any = true;
    }
  if (any)
    table.notes.emplace_back(
        "≈ marks a mean of runs that are too few for their scatter: its interval would reach below "
        "zero.");
}

void leave_out_zeros(Table& table) {
  std::string names;
  const auto name = [&](const std::string& text) { names += (names.empty() ? "" : ", ") + text; };
  for (std::size_t i = 1; i < table.columns.size();) {
    const auto zero = [&](const auto& row) { return is_zero(row[i]); };
    if (table.rows.size() < 2 || !std::ranges::all_of(table.rows, zero)) {
      ++i;
      continue;
    }
    name(table.columns[i].heading);
    table.columns.erase(table.columns.begin() + std::ptrdiff_t(i));
    for (auto& row : table.rows) row.erase(row.begin() + std::ptrdiff_t(i));
  }
  std::erase_if(table.rows, [&](const auto& row) {
    const bool zero = table.columns[0].csv == "use" && is_zero(row[1]);
    if (zero) name(row[0].text);
    return zero;
  });
  if (!names.empty())
    table.notes.push_back("Nothing, or nearly nothing, went into: " + names + ".");
}

void stand_up(Table& table) {
  if (table.rows.size() != 1 || table.columns.empty()) return;
  const std::vector<Cell> cells = table.rows.front();
  const std::vector<Column> columns = table.columns;
  table.columns = {{columns[0].heading, columns[0].csv}, {cells[0].text, cells[0].text}};
  table.rows.clear();
  for (std::size_t i = 1; i < columns.size(); ++i)
    table.rows.push_back({{columns[i].heading}, cells[i]});
}

void tidy(Table& table) {
  if (table.rows.empty()) return;
  std::string common;
  for (std::size_t i = table.columns.size(); i-- > 0;) {
    const bool empty =
        std::ranges::all_of(table.rows, [&](const auto& row) { return is_empty(row[i]); });
    const bool once = table.columns[i].once && table.rows.size() > 1 && all_alike(table, i);
    const bool shown = !empty && !table.columns[i].aside;
    if (shown && !once) {
      align(table, i);
      continue;
    }
    if (shown)
      common =
          fmt::format("{} {}{}{}", table.columns[i].heading,
                      table.rows.front()[i].text.substr(0, table.rows.front()[i].text.find(' ')),
                      common.empty() ? "" : ", ", common);
    table.columns.erase(table.columns.begin() + std::ptrdiff_t(i));
    for (auto& row : table.rows) row.erase(row.begin() + std::ptrdiff_t(i));
  }
  if (!common.empty())
    table.notes.insert(table.notes.begin(), "The same in all rows: " + common + ".");
}

}  // namespace parajoule::report
