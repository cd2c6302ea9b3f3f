#include "analysis/plan/cells.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/tables/head.h"
#include "base/tables/lines.h"
#include "base/tables/number.h"
#include "base/tables/text.h"
#include "base/text.h"

namespace parajoule::plan {

const std::string* Cells::text(const std::string& column) const {
  if (std::ranges::count(columns, column) > 1)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has several columns '{}'; keep one", place, column));
  const auto found = texts.find(column);
  return found == texts.end() ? nullptr : &found->second;
}

std::optional<double> Cells::number(const std::string& column) const {
  const std::string* cell = text(column);
  if (!cell) return {};
  if (const auto number = tables::number_of(*cell)) return number;
  throw base::Error(base::Fault::input, fmt::format("{}: {} '{}' is not a number", place, column,
                                                    base::shown(*cell, 40)));
}

double Cells::positive(const std::string& column) const {
  const auto value = number(column);
  if (value && *value > 0 && *value <= 1e12) return *value;
  throw base::Error(base::Fault::input,
                    fmt::format("{}: {} is {}: it must be a number above 0, up to 1e12", place,
                                column, value ? fmt::format("{}", *value) : "missing"));
}

void each_row(const Brought& file, const std::function<void(const Cells&)>& take) {
  const tables::Layout& layout = file.layout;
  const tables::Text text(file.bytes, file.name,
                          [&](std::string_view sheet) { return tables::is_table(sheet, layout); });
  const std::string place = text.place(file.name);
  const auto table = tables::clean(text.view(), layout, text.notation(file.notation), place);
  if (!table)
    throw base::Error(base::Fault::input, fmt::format("{}: needs a line with the names of its "
                                                      "columns: {}",
                                                      place, file.expected));
  tables::Lines lines(table->text);
  std::vector<std::string> head;
  std::vector<std::string_view> cells, titles;
  const tables::Head written = tables::head_of(text.view(), layout).value();
  tables::split(written.row, written.separator, titles);
  for (std::string_view line; lines.next(line);) {
    tables::split(line, layout.separator, cells);
    if (head.empty()) {
      head.assign(cells.begin(), cells.end());
      continue;
    }
    Cells row{.place = fmt::format("{}, line {}", place, lines.number()),
              .columns = head,
              .titles = titles};
    if (cells.size() > head.size())
      throw base::Error(base::Fault::input,
                        row.place + ": " + tables::wrong_count(cells.size(), head.size()));
    for (std::size_t i = 0; i < cells.size(); ++i)
      if (!cells[i].empty()) row.texts.emplace(head[i], tables::unquoted(cells[i]));
    take(row);
  }
}

}  // namespace parajoule::plan
