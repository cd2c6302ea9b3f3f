#include "base/tables/head.h"

#include <algorithm>
#include <array>

#include "base/tables/digits.h"
#include "base/tables/lines.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

/// Letters of ASCII without their case; blanks and hyphens as underscores.
char folded(char c) { return c == ' ' || c == '-' ? '_' : small_letter(c); }

/// A row may join several lines: spreadsheets break long names within their cell.
std::string_view row_at(std::string_view text, std::string_view line, char separator) {
  std::string_view row = line;
  Rows(text.substr(std::size_t(line.data() - text.data())), separator).next(row);
  return row;
}

/// A name without what people write between its words.
std::string bare(std::string_view name) {
  std::string letters;
  for (const char sign : name)
    if (folded(sign) != '_') letters += folded(sign);
  return letters;
}

bool fits(std::string_view pattern, std::string_view name) {
  const std::string wanted = bare(pattern), given = bare(name);
  const std::size_t star = wanted.find('*');
  if (star == wanted.npos) return wanted == given;
  const std::string_view behind = std::string_view(wanted).substr(star + 1);
  return given.size() >= wanted.size() - 1 && given.starts_with(wanted.substr(0, star)) &&
         given.ends_with(behind);
}

/// With plain blanks only, and without what would separate it for the reader of the format.
std::string plain_name(std::string_view cell, const Layout& layout) {
  std::string name(cell);
  for (char& sign : name)
    if (sign == layout.separator || sign == '"' || sign == '\n' || sign == '\r') sign = ' ';
  for (std::size_t at = name.find("\xC2\xA0"); at != name.npos; at = name.find("\xC2\xA0", at))
    name.replace(at, 2, " ");
  return std::string(base::trimmed(name));
}

/// `power.draw` of `power.draw [W]`, and what stands behind it.
std::pair<std::string, std::string> unit_apart(const std::string& name) {
  const std::size_t unit = std::min(name.find(" ["), name.size());
  return {name.substr(0, unit), name.substr(unit)};
}

/// The separators of the line, the most frequent first.
std::vector<char> separators_in(std::string_view line, const Layout& layout) {
  std::vector<std::pair<std::ptrdiff_t, char>> found;
  for (const char sign : {layout.separator, ',', ';', '\t', '|'})
    if (const auto count = std::ranges::count(line, sign);
        count > 0 && !std::ranges::contains(found, sign, &std::pair<std::ptrdiff_t, char>::second))
      found.emplace_back(-count, sign);
  std::ranges::stable_sort(found, {}, &std::pair<std::ptrdiff_t, char>::first);
  std::vector<char> signs;
  for (const auto& [count, sign] : found) signs.push_back(sign);
  if (signs.empty()) signs.push_back(layout.separator);
  return signs;
}

bool is_head_of(const Head& head, const Layout& layout) {
  if (layout.is_head) return layout.is_head(head.names);
  return std::ranges::all_of(layout.columns, [&](const Column& column) {
    return std::ranges::contains(head.columns, column.name, &Column::name);
  });
}

}  // namespace

bool is_remark(std::string_view line, const Layout& layout) {
  if (layout.remark == '\0') return false;
  line.remove_prefix(std::min(line.find_first_not_of(" \t\""), line.size()));
  return line.starts_with(layout.remark);
}

std::optional<Head> head_of(std::string_view text, const Layout& layout) {
  constexpr std::size_t most_lines = 100, longest_head = 1 << 16;
  Lines lines(text);
  std::string_view line;
  std::vector<std::string_view> cells;
  for (std::size_t i = 0; i < most_lines && lines.next(line); ++i) {
    if (line.size() > longest_head || is_remark(line, layout)) continue;
    for (const char separator : separators_in(line, layout)) {
      Head head{
          .line = lines.number(), .row = row_at(text, line, separator), .separator = separator};
      split(head.row, separator, cells);
      for (const std::string_view cell : cells) {
        auto [name, unit] = unit_apart(plain_name(cell, layout));
        const auto known = std::ranges::find_if(
            layout.columns, [&](const Column& column) { return fits(column.name, name); });
        const bool listed = known != layout.columns.end();
        if (listed && !known->name.contains('*'))
          name = known->name;
        else if (listed)
          std::ranges::transform(name, name.begin(), folded);
        head.columns.push_back(listed ? *known : Column{.name = {}});
        if (head.columns.size() > 1) head.names += layout.separator;
        head.names += name + unit;
      }
      // A remark may show only now, without the odd blanks before it.
      if (!is_remark(head.names, layout) && is_head_of(head, layout)) return head;
    }
  }
  return {};
}

}  // namespace parajoule::tables
