#include "base/tables/clean.h"

#include <algorithm>

#include "base/tables/digits.h"
#include "base/tables/head.h"
#include "base/tables/lines.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/tables/sheet.h"
#include "base/tables/survey.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

/// Of a number with the text of its cell's format: `1.5 kW`, or `4 GPUs` in the column `gpus`.
std::optional<std::string> in_unit_of(const Column& column, std::string_view cell) {
  const std::size_t blank = cell.find(' ');
  const std::string_view unit = cell.substr(blank + 1);
  const bool rate =
      unit.ends_with("/kWh") &&
      (column.name == "price_per_kwh" || (column.name == "grams_per_kwh" && unit.starts_with('g')));
  if (rate || std::ranges::equal(unit, column.name, {}, small_letter))
    return std::string(cell.substr(0, blank));
  return written_number(cell, DecimalMark::point, column.unit);
}

/// Writes a table as the program would have written it.
class Writer {
 public:
  Writer(const Head& head, const Layout& layout, Survey& survey)
      : head_(head), layout_(layout), survey_(survey) {}

  std::string write(std::string_view text) {
    out_.reserve(text.size() + text.size() / 16);
    const std::size_t begin = std::size_t(head_.row.data() - text.data());
    Lines above(text.substr(0, begin));
    for (std::string_view line; above.next(line);)
      if (is_remark(line, layout_)) put(above.number(), line);
    Rows rows(text.substr(begin), head_.separator, head_.line);
    for (std::string_view row; rows.next(row);) {
      const std::size_t line = rows.number();
      if (is_remark(row, layout_))
        put(line, row);
      else if (row == head_.row)
        put(line, head_.names);
      else if ((survey_.totals_from != 0 && line >= survey_.totals_from) ||
               (is_sheet() && row == row_of_totals))
        survey_.passed.push_back({line, "left out, because it is a total of the rows above"});
      else if (line != survey_.open_quote && line != survey_.units)
        put_row(line, is_sheet() ? as_wide_as_head(row, text) : row);
    }
    return std::move(out_);
  }

 private:
  /// With another separator, a text was pasted into one column of a sheet.
  bool is_sheet() const { return survey_.typed && head_.separator == ','; }

  /// A sheet stores no empty cells at the end of a row, and people write notes beside the table.
  /// A row that looks damaged stays as it is, so that its reader reports it.
  std::string_view as_wide_as_head(std::string_view row, std::string_view text) {
    std::string_view rest = row;
    Cell cell;
    std::size_t missing = head_.columns.size();
    bool more = true;
    for (; more && missing > 0; --missing) more = take_cell(rest, ',', cell);
    if (more) {
      const std::string_view named = row.substr(0, row.size() - rest.size() - 1);
      take_cell(rest, ',', cell);
      return is_plain(cell.text) ? row : named;  // `62,5` may have been split into two cells
    }
    const bool last = std::size_t(row.data() - text.data()) + row.size() + 1 >= text.size();
    const bool cut_off = layout_.grows && last && widened_.empty();
    constexpr std::size_t most_missing = 256;  // or a small workbook could fill the memory
    if (missing == 0 || missing > most_missing || cut_off) return row;
    widened_.assign(row).append(missing, ',');
    return widened_;
  }

  /// Behind as many line ends as stand before that line in the file.
  void go_to(std::size_t line) {
    out_.append(line - 1 - lines_, '\n');
    lines_ = line - 1;
  }

  void put(std::size_t line, std::string_view text) {
    go_to(line);
    out_ += text;
    out_ += '\n';
    ++lines_;
  }

  void put_row(std::size_t line, std::string_view row) {
    go_to(line);
    const std::size_t begin = out_.size();
    std::size_t end = begin, column = 0;
    bool any = false;
    Cell cell;
    for (bool more = true; more; ++column) {
      more = take_cell(row, head_.separator, cell);
      if (column > 0) out_ += layout_.separator;
      const bool known = column < head_.columns.size();
      put_cell(known ? head_.columns[column] : Column{}, cell);
      any = any || !is_filler(cell.text);
      if (known || !cell.text.empty()) end = out_.size();
    }
    out_.resize(any ? end : begin);
    out_ += '\n';
    ++lines_;
  }

  void put_cell(const Column& column, Cell cell) {
    // A count holds for each of the merged rows; an energy may be that of all together.
    if (is_sheet() && column.unit.empty() && is_stored_number(cell) &&
        cell.text.ends_with(merged_mark))
      cell.text.remove_suffix(merged_mark.size());
    if (const auto plain = plain_cell(column, cell)) {
      out_ += *plain;
      return;
    }
    const bool quotes = cell.text.find('"') != cell.text.npos ||
                        cell.text.find(layout_.separator) != cell.text.npos;
    if (quotes) out_ += '"';
    for (const char sign : cell.text) {
      if (sign == '"' && !cell.quoted) out_ += '"';
      out_ += sign == '\n' || sign == '\r' ? ' ' : sign;
    }
    if (quotes) out_ += '"';
  }

  /// None where the cell can stay as it is.
  std::optional<std::string> plain_cell(const Column& column, const Cell& given) const {
    const std::string_view cell = given.text;
    if (column.holds == Holds::text || cell.empty()) return {};
    if (column.holds != Holds::number) {
      const bool stays = column.holds == Holds::seconds
                             ? is_plain(cell) && std::min(cell.find('.'), cell.size()) == 10
                             : is_programs_time(cell);
      if (stays) return {};
      if (column.holds == Holds::seconds)
        if (auto seconds = written_seconds(cell)) return seconds;
      const auto time = written_time(cell, survey_.dates);
      constexpr double most_days = 1e5;  // larger numbers count seconds
      if (const auto days = number_of(cell); time && survey_.from_1904 && days && *days < most_days)
        return spreadsheet_time(*days, true);
      // Half a time in a log is told by its reader.
      const bool whole = time && (time->seconds || column.holds == Holds::time);
      return whole ? std::optional(time->text) : std::nullopt;
    }
    if (survey_.typed && !given.quoted && is_plain(cell)) return {};
    if (is_sheet() && is_stored_number(given)) return in_unit_of(column, cell);
    const bool comma = survey_.decimal == DecimalMark::comma;
    if (auto number =
            written_number(cell, comma ? DecimalMark::comma : DecimalMark::point, column.unit))
      return number;
    // `12.5` is one number only, whatever the others have.
    return written_number(cell, comma ? DecimalMark::point : DecimalMark::comma, column.unit);
  }

  const Head& head_;
  const Layout& layout_;
  Survey& survey_;
  std::string out_;
  std::string widened_;  ///< the latest row that was too short
  std::size_t lines_ = 0;
};

/// Whether the reader of the format sees the names that its program writes, and nothing above.
bool is_programs_head(std::string_view text, const Head& head, const Layout& layout) {
  if (head.separator != layout.separator) return false;
  Lines lines(text);
  std::string_view line;
  while (lines.next(line) && is_remark(line, layout)) {
  }
  std::vector<std::string_view> theirs, ours;
  split(head.row, head.separator, theirs);
  split(head.names, layout.separator, ours);
  return lines.number() == head.line && theirs == ours;
}

}  // namespace

bool is_table(std::string_view text, const Layout& layout) {
  return head_of(text, layout).has_value();
}

std::optional<Clean> clean(std::string_view text, const Layout& layout, const Notation& notation,
                           const std::string& file) {
  const auto head = head_of(text, layout);
  if (!head) return {};
  Survey survey = survey_of(text, *head, layout, notation, file);
  if (!survey.half_a_line.empty())
    text = text.substr(0, std::size_t(survey.half_a_line.data() - text.data()));
  if (survey.clean && is_programs_head(text, *head, layout))
    return Clean{.text = text, .passed = std::move(survey.passed)};
  auto own = std::make_unique<std::string>(Writer(*head, layout, survey).write(text));
  const std::string_view written = *own;
  return Clean{.text = written, .passed = std::move(survey.passed), .own = std::move(own)};
}

}  // namespace parajoule::tables
