#include "base/tables/sheet.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "base/tables/digits.h"
#include "base/tables/number.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

std::size_t row_of_cell(std::string_view cell) {
  std::size_t row = 0;
  std::from_chars(std::ranges::find_if(cell, is_digit), cell.end(), row);
  return row;
}

struct MergedCell {
  CellRange range;
  std::string text = {};
};

/// `open`: the ranges that this row is in, by their column.
bool put_merged_row(std::string_view line, std::map<std::size_t, MergedCell>& open,
                    std::size_t most_bytes, std::string& out) {
  bool more = true;
  for (std::size_t column = 0; more || column <= open.rbegin()->first; ++column) {
    std::string_view written = more ? line : "";
    Cell cell{};
    more = more && take_cell(line, ',', cell);
    if (more) written.remove_suffix(line.size() + 1);
    if (const auto found = open.find(column); found != open.end()) {
      std::string& text = found->second.text;
      if (text.empty())
        text.assign(written).append(is_stored_number(cell) ? merged_mark : "");
      else if (written.empty())
        written = text;
    }
    out.append(column > 0 ? "," : "").append(written);
    if (out.size() > most_bytes) return false;
  }
  return true;
}

}  // namespace

bool is_stored_number(const Cell& cell) {
  return !cell.quoted && is_plain(cell.text.substr(0, cell.text.find(' ')));
}

FormatUnit unit_of_format(std::string_view format) {
  constexpr std::string_view general = "General", of_number = "0#?.Ee+-@";
  FormatUnit unit;
  bool quoted = false;
  for (std::size_t at = 0; at < format.size() && (quoted || format[at] != ';'); ++at) {
    const char sign = format[at];
    if (sign == '"')
      quoted = !quoted;
    else if (quoted)
      unit.name += sign;
    else if (sign == '\\')
      unit.name += format.substr(++at, 1);
    else if (sign == '_' || sign == '*')  // padding
      ++at;
    else if (sign == '[')  // a colour, a condition, a currency
      at = std::min(format.find(']', at), format.size());
    else if (std::ranges::equal(format.substr(at, general.size()), general, {}, small_letter,
                                small_letter))
      at += general.size() - 1;
    else if (sign == ',')
      unit.divisor *= format.find_first_of("0#?", at) == at + 1 ? 1 : 1000;
    else if (!of_number.contains(sign))
      unit.name.push_back(sign);
  }
  unit.name = std::string(base::trimmed(unit.name));
  return unit.name == "%" || std::ranges::any_of(unit.name, is_letter) ? unit : FormatUnit{};
}

std::size_t column_of(std::string_view cell) {
  if (cell.starts_with('$')) cell.remove_prefix(1);
  std::size_t column = 0;
  for (const char sign : cell) {
    if (!is_letter(sign)) break;
    column = 26 * column + std::size_t(small_letter(sign) - 'a' + 1);
  }
  return column == 0 ? 0 : column - 1;
}

CellRange cell_range(std::string_view text) {
  return {column_of(text), row_of_cell(text), row_of_cell(text.substr(text.find(':') + 1))};
}

bool sums_cells_above(std::string_view formula, std::size_t column, std::size_t row) {
  for (const std::string_view name : {"SUM(", "AVERAGE(", "SUBTOTAL("}) {
    const std::size_t at = formula.find(name);
    if (at == formula.npos) continue;
    std::string_view cells = formula.substr(at + name.size());
    cells = cells.substr(0, cells.find(')'));
    cells.remove_prefix(cells.rfind(',') + 1);
    if (cells.contains('!')) continue;  // of another sheet
    // Excel's own row of totals: SUBTOTAL(109,Table1[energy]).
    if (cells.ends_with(']')) return at == 0 && name == "SUBTOTAL(";
    const CellRange range = cell_range(cells);
    if (range.column == column && range.last_row < row) return true;
  }
  return false;
}

std::optional<std::string> with_merged_cells(std::string_view sheet, std::vector<CellRange> merged,
                                             std::size_t most_bytes) {
  std::ranges::sort(merged, {}, &CellRange::first_row);
  auto next = merged.begin();
  std::map<std::size_t, MergedCell> open;
  std::string out;
  for (std::size_t row = 1; !sheet.empty(); ++row, out += '\n') {
    const std::string_view line = sheet.substr(0, sheet.find('\n'));
    sheet.remove_prefix(std::min(line.size() + 1, sheet.size()));
    if (line.find_first_not_of(',') == line.npos || line == row_of_totals) {
      out += line;
      continue;
    }
    for (; next != merged.end() && next->first_row <= row; ++next) open[next->column] = {*next};
    std::erase_if(open, [&](const auto& each) { return each.second.range.last_row < row; });
    if (open.empty())
      out += line;
    else if (!put_merged_row(line, open, most_bytes, out))
      return {};
  }
  return out;
}

}  // namespace parajoule::tables
