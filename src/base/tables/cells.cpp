#include "base/tables/cells.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/tables/digits.h"
#include "base/tables/head.h"
#include "base/tables/lines.h"
#include "base/tables/number.h"
#include "base/tables/text.h"
#include "base/text.h"

namespace parajoule::tables {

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
  if (const auto number = number_of(*cell)) return number;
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

std::vector<std::string> words_of(std::string_view name) {
  std::vector<std::string> words(1);
  for (const char sign : name) {
    if (is_letter(sign) || is_digit(sign) || sign == '$' || (sign & 0x80) != 0)
      words.back() += small_letter(sign);
    else
      words.emplace_back();
  }
  std::erase(words, "");
  return words;
}

void each_row(const Brought& file, const std::function<void(const Cells&)>& take) {
  const Layout& layout = file.layout;
  const Text text(file.bytes, file.name,
                  [&](std::string_view sheet) { return is_table(sheet, layout); });
  const std::string place = text.place(file.name);
  const auto table = clean(text.view(), layout, text.notation(file.notation), place);
  if (!table)
    throw base::Error(base::Fault::input, fmt::format("{}: needs a line with the names of its "
                                                      "columns: {}",
                                                      place, file.expected));
  Lines lines(table->text);
  std::vector<std::string> head;
  std::vector<std::string_view> cells, titles;
  const Head written = head_of(text.view(), layout).value();
  split(written.row, written.separator, titles);
  for (std::string_view line; lines.next(line);) {
    split(line, layout.separator, cells);
    if (head.empty()) {
      head.assign(cells.begin(), cells.end());
      continue;
    }
    Cells row{.place = fmt::format("{}, line {}", place, lines.number()),
              .columns = head,
              .titles = titles};
    if (cells.size() > head.size())
      throw base::Error(base::Fault::input,
                        row.place + ": " + wrong_count(cells.size(), head.size()));
    for (std::size_t i = 0; i < cells.size(); ++i)
      if (!cells[i].empty()) row.texts.emplace(head[i], unquoted(cells[i]));
    take(row);
  }
}

}  // namespace parajoule::tables
