#include "base/tables/lines.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/text.h"

namespace parajoule::tables {
namespace {

/// The place of the quote that ends a cell whose text begins at `from`; none: `npos`.
std::size_t closing_quote(std::string_view text, std::size_t from) {
  for (std::size_t at = text.find('"', from); at != text.npos; at = text.find('"', at + 2))
    if (text.substr(at + 1, 1) != "\"") return at;
  return text.npos;
}

/// Where a cell's own text begins: blanks may stand before its quote.
std::size_t begin_of(std::string_view row, char separator) {
  std::size_t at = 0;
  while (at < row.size() && (row[at] == ' ' || (row[at] == '\t' && separator != '\t'))) ++at;
  return at;
}

}  // namespace

Lines::Lines(std::string_view text) : rest_(text) {
  if (rest_.starts_with("\xEF\xBB\xBF")) rest_.remove_prefix(3);
}

bool Lines::next(std::string_view& line) {
  while (!rest_.empty()) {
    const std::size_t end = std::min(rest_.find('\n'), rest_.size());
    line = rest_.substr(0, end);
    rest_.remove_prefix(std::min(end + 1, rest_.size()));
    ++number_;
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!base::trimmed(line).empty()) return true;
  }
  return false;
}

std::size_t Rows::end_of_row(std::size_t first) const {
  constexpr std::size_t most_bytes = 1 << 16;  // of a row with line ends in it
  if (open_quote_ != 0 || rest_.substr(0, first).find('"') == rest_.npos) return first;
  if (remark_ != '\0' && base::trimmed(rest_.substr(0, first)).starts_with(remark_)) return first;
  const std::string_view text = rest_.substr(0, std::max(first, most_bytes));
  for (std::size_t at = 0;;) {
    at += begin_of(text.substr(at), separator_);
    if (at < text.size() && text[at] == '"') {
      at = closing_quote(text, at + 1);
      if (at == text.npos) return at;
    }
    while (at < text.size() && text[at] != separator_ && text[at] != '\n') ++at;
    if (at == text.size() || text[at] == '\n') return at;
    ++at;
  }
}

bool Rows::next(std::string_view& row) {
  while (!rest_.empty()) {
    number_ += lines_;
    const std::size_t line_end = std::min(rest_.find('\n'), rest_.size());
    std::size_t end = end_of_row(line_end);
    if (end == rest_.npos) {
      open_quote_ = number_;
      end = line_end;
    }
    row = rest_.substr(0, end);
    lines_ = 1 + std::size_t(std::ranges::count(row.substr(line_end), '\n'));
    ended_ = end < rest_.size();
    rest_.remove_prefix(std::min(end + 1, rest_.size()));
    if (row.ends_with('\r')) row.remove_suffix(1);
    if (!base::trimmed(row).empty()) return true;
  }
  return false;
}

bool take_cell(std::string_view& row, char separator, Cell& cell) {
  const std::size_t begin = begin_of(row, separator);
  std::size_t end = 0;
  if (begin < row.size() && row[begin] == '"') {
    const std::size_t close = std::min(closing_quote(row, begin + 1), row.size());
    cell = {base::trimmed(row.substr(begin + 1, close - begin - 1)), true};
    end = row.find(separator, close);
  } else {
    end = row.find(separator);
    cell = {base::trimmed(
                {row.begin() + std::min(begin, end), row.begin() + std::min(end, row.size())}),
            false};
  }
  if (end == row.npos) return false;
  row.remove_prefix(end + 1);
  return true;
}

void split(std::string_view row, char separator, std::vector<std::string_view>& cells) {
  cells.clear();
  Cell cell;
  for (bool more = true; more;) {
    more = take_cell(row, separator, cell);
    cells.push_back(cell.text);
  }
}

std::string unquoted(std::string_view cell) {
  std::string text;
  for (std::size_t at = 0; at < cell.size(); ++at) {
    text += cell[at];
    if (cell[at] == '"' && cell.substr(at + 1, 1) == "\"") ++at;
  }
  return text;
}

std::string wrong_count(std::size_t cells, std::size_t columns) {
  return fmt::format("{} field{} instead of {}", cells, cells == 1 ? "" : "s", columns);
}

std::optional<std::size_t> column(const std::vector<std::string_view>& head,
                                  std::string_view name) {
  const auto found = std::ranges::find(head, name);
  if (found == head.end()) return {};
  return std::size_t(found - head.begin());
}

}  // namespace parajoule::tables
