#include "base/tables/workbook.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/tables/digits.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"

namespace parajoule::tables {
namespace {

std::size_t whole_number(std::string_view text, std::size_t otherwise = 0) {
  return base::leading_number<std::size_t>(text).value_or(otherwise);
}

/// Whether a bracket of a number format holds `[h]`, `[mm]`, `[ss]`: hours beyond 24, and so on.
bool is_span(std::string_view bracket) {
  const std::string_view letters = bracket.substr(0, bracket.find(']'));
  return !letters.empty() &&
         std::string_view("hms").find(small_letter(letters[0])) != std::string_view::npos &&
         std::ranges::all_of(letters, [&](char letter) {
           return small_letter(letter) == small_letter(letters[0]);
         });
}

/// The letters of a number format that stand for something; texts in it do not.
std::string signs_of(std::string_view format) {
  std::string signs;
  char until = '\0';
  for (std::size_t i = 0; i < format.size(); ++i) {
    const char sign = format[i];
    if (until != '\0') {
      if (sign == until) until = '\0';
    } else if (sign == '"') {
      until = '"';
    } else if (sign == '[' && !is_span(format.substr(i + 1))) {
      until = ']';  // a colour, a currency
    } else if (sign == '\\' || sign == '_' || sign == '*') {
      ++i;
    } else {
      signs += small_letter(sign);
    }
  }
  return signs;
}

/// A time of day, or a duration, whose hours go on: `25:02:03.500`.
std::string clock_text(double days) {
  const std::int64_t milliseconds = std::llround(days * 86'400e3);
  const std::int64_t seconds = milliseconds / 1000, behind = milliseconds % 1000;
  return fmt::format("{:02}:{:02}:{:02}{}", seconds / 3600, seconds / 60 % 60, seconds % 60,
                     behind == 0 ? "" : fmt::format(".{:03}", behind));
}

}  // namespace

bool Workbook::is_one(std::string_view bytes) {
  return bytes.starts_with("PK\x03\x04") && bytes.contains("xl/workbook");
}

Workbook::Workbook(std::string_view bytes, const std::string& file) : package_(bytes, file) {
  if (!package_.has("xl/workbook.xml") && !package_.has("xl/workbook.bin"))
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is a damaged workbook: save it again, or as CSV", file));
  read_sheets();
  read_styles();
  read_strings();
}

std::vector<std::string> Workbook::sheets() const {
  std::vector<std::string> names;
  for (const Sheet& sheet : sheets_) names.push_back(sheet.name);
  return names;
}

void Workbook::read_sheets() {
  std::map<std::string, std::string, std::less<>> parts;
  package_.read("xl/_rels/workbook.xml.rels",
                {.begin = [&](std::string_view name, const Attributes& attributes) {
                  if (name != "Relationship") return;
                  const std::string target(attributes["Target"]);
                  parts.emplace(attributes["Id"],
                                target.starts_with('/') ? target.substr(1) : "xl/" + target);
                }});
  package_.read(
      "xl/workbook.xml", {.begin = [&](std::string_view name, const Attributes& attributes) {
        if (name == "workbookPr")
          from_1904_ = attributes["date1904"] == "1" || attributes["date1904"] == "true";
        const auto part = parts.find(attributes["id"]);
        if (name != "sheet" || attributes["state"].find("idden") != std::string_view::npos) return;
        sheets_.push_back(
            {std::string(attributes["name"]), part == parts.end() ? "" : part->second});
      }});
}

/// Formats with numbers below 164 are everybody's (ECMA-376-1, 18.8.30).
void Workbook::read_styles() {
  std::map<std::size_t, Shows> formats = {{9, Shows::percentage}, {10, Shows::percentage}};
  for (std::size_t id = 14; id <= 22; ++id) formats[id] = Shows::date;
  // Dates and times of Chinese, Japanese and Korean spreadsheets.
  for (std::size_t id = 27; id <= 36; ++id) formats[id] = Shows::date;
  for (std::size_t id = 50; id <= 58; ++id) formats[id] = Shows::date;
  for (const std::size_t id : {45, 47}) formats[id] = Shows::date;
  formats[46] = Shows::duration;
  std::map<std::size_t, FormatUnit> named;
  bool of_cells = false;
  package_.read("xl/styles.xml",
                {.begin =
                     [&](std::string_view name, const Attributes& attributes) {
                       if (name == "numFmt") {
                         constexpr std::size_t longest = 255;  // as in Excel
                         const std::string signs = signs_of(attributes["formatCode"]);
                         named[whole_number(attributes["numFmtId"])] =
                             unit_of_format(attributes["formatCode"].substr(0, longest));
                         formats[whole_number(attributes["numFmtId"])] =
                             signs.contains('%')   ? Shows::percentage
                             : signs.contains('[') ? Shows::duration
                             : signs.find_first_of("ymdhs") != signs.npos && signs != "general"
                                 ? Shows::date
                                 : Shows::number;
                       }
                       if (name == "cellXfs") of_cells = true;
                       if (name != "xf" || !of_cells) return;
                       const auto format = formats.find(whole_number(attributes["numFmtId"]));
                       styles_.push_back(format == formats.end() ? Shows::number : format->second);
                       units_.push_back(named[whole_number(attributes["numFmtId"])]);
                     },
                 .end =
                     [&](std::string_view name) {
                       if (name == "cellXfs") of_cells = false;
                     }});
}

void Workbook::read_strings() {
  bool inside = false, phonetic = false;
  package_.read("xl/sharedStrings.xml", {.begin =
                                             [&](std::string_view name, const Attributes&) {
                                               if (name == "si") strings_.emplace_back();
                                               if (name == "rPh") phonetic = true;
                                               inside = name == "t" && !phonetic;
                                             },
                                         .end =
                                             [&](std::string_view name) {
                                               inside = false;
                                               if (name == "rPh") phonetic = false;
                                             },
                                         .text =
                                             [&](std::string_view text) {
                                               if (inside && !strings_.empty())
                                                 strings_.back() += text;
                                             }});
}

/// Writes the cells of a sheet, which come in order; empty ones are not there.
class Workbook::Writer {
 public:
  explicit Writer(const Workbook& book) : book_(book) {}

  void begin(std::string_view name, const Attributes& attributes) {
    if (name == "row") {
      go_to_row(whole_number(attributes["r"], row_ + 1));
    } else if (name == "c") {
      const std::string_view place = attributes["r"];
      go_to_column(place.empty() ? column_ + (any_ ? 1 : 0) : column_of(place));
      kind_ = attributes["t"];
      style_ = whole_number(attributes["s"]);
      value_.clear();
      formula_ = false;
      formula_text_.clear();
    } else if (name == "f") {
      formula_ = true;
    } else if (name == "mergeCell") {
      const CellRange range = cell_range(attributes["ref"]);
      if (range.last_row > range.first_row) merged_.push_back(range);
    }
    in_formula_ = name == "f";
    taken_ = name == "v" || name == "t";
  }

  void end(std::string_view name) {
    taken_ = in_formula_ = false;
    if (name == "c") end_cell();
    if (name == "row") end_row();
  }

  void text(std::string_view text) {
    if (taken_) value_ += text;
    if (in_formula_) formula_text_ += text;
  }

  std::string result() {
    out_ += '\n';
    if (!merged_.empty()) {
      auto filled = with_merged_cells(out_, std::move(merged_), book_.package_.most_bytes());
      if (!filled) refuse("the merged cells hold too much text; save the sheet as CSV");
      out_ = std::move(*filled);
    }
    return std::move(out_);
  }

 private:
  struct Tally {
    std::size_t begin = 0;  ///< of the row in `out_`
    std::size_t formulas = 0, constants = 0;
    bool sums = false;
  };

  void end_cell() {
    const std::string_view text = base::trimmed(value());
    // With separators, it is a whole line that was pasted into one cell.
    put(shown(), is_text() && is_stored_number({text, false}) &&
                     text.find_first_of(". ") != text.npos &&
                     text.find_first_of(";|\t") == text.npos);
    if (formula_) ++tally_.formulas;
    if (!formula_ && !text.empty()) ++tally_.constants;
    tally_.sums = tally_.sums || (formula_ && sums_cells_above(formula_text_, column_, row_));
  }

  /// One sum among many values is a note beside the table, or fills a gap.
  void end_row() {
    if (tally_.sums && tally_.formulas >= tally_.constants)
      out_.replace(tally_.begin, out_.npos, row_of_totals);
  }

  [[noreturn]] void refuse(std::string_view why) const {
    throw base::Error(base::Fault::input,
                      fmt::format("'{}', row {}: {}", book_.package_.file(), row_, why));
  }

  void go_to_row(std::size_t row) {
    constexpr std::size_t most_rows = 1 << 20;
    if (row <= row_ || row > most_rows) refuse("the rows are not in order; save it again");
    out_.append(row - std::max<std::size_t>(row_, 1), '\n');
    row_ = row;
    tally_ = {.begin = out_.size()};
    column_ = 0;
    any_ = false;
  }

  void go_to_column(std::size_t column) {
    constexpr std::size_t most_columns = 1 << 14;
    if (column < column_ + (any_ ? 1 : 0) || column >= most_columns)
      refuse("the cells are not in order; save it again");
    out_.append(column - column_, ',');
    column_ = column;
    any_ = true;
  }

  bool is_text() const { return !kind_.empty() && kind_ != "n"; }

  const std::string& value() const {
    if (kind_ != "s" || value_.empty()) return value_;
    const std::size_t place = whole_number(value_, book_.strings_.size());
    if (place >= book_.strings_.size())
      refuse("the workbook is damaged: the text of a cell is missing; save it again");
    return book_.strings_[place];
  }

  /// The cell as a program would write it.
  std::string shown() const {
    // Libraries write formulas without computing them.
    if (formula_ && !is_text() && value_.empty()) return "formula without a saved result";
    if (kind_ == "b" && !value_.empty()) return value_ == "0" ? "FALSE" : "TRUE";
    const auto number = is_text() ? std::nullopt : number_of(value_);
    if (!number) return value();
    // A format may make the number a date, or give it a unit.
    if (style_ > 0 && book_.styles_.empty() && !book_.package_.has("xl/styles.xml"))
      refuse("the workbook is damaged: the formats of its cells are missing; save it again");
    const Shows shows = style_ < book_.styles_.size() ? book_.styles_[style_] : Shows::number;
    if (shows == Shows::date || shows == Shows::duration) {
      const double longest = shows == Shows::duration ? 1000 : 1;  // days; what is more is a date
      if (*number >= 0 && *number < longest) return clock_text(*number);
      if (*number >= 1) return spreadsheet_time(*number, book_.from_1904_);
    }
    if (shows == Shows::percentage) return fmt::format("{:.15g}%", 100 * *number);
    if (shows == Shows::number && style_ < book_.units_.size())
      if (const FormatUnit& unit = book_.units_[style_]; !unit.name.empty())
        return fmt::format("{:.15g} {}", *number / unit.divisor, unit.name);
    return fmt::format("{}", *number);
  }

  void put(const std::string& cell, bool in_quotes) {
    if (out_.size() + cell.size() > book_.package_.most_bytes())
      refuse("the sheet holds more text than a workbook of this size can; save it as CSV");
    const bool quotes = in_quotes || cell.find_first_of(",\"") != cell.npos;
    if (quotes) out_ += '"';
    for (const char sign : cell) {
      if (sign == '"') out_ += '"';
      out_ += sign == '\n' || sign == '\r' ? ' ' : sign;  // a row is a line
    }
    if (quotes) out_ += '"';
  }

  const Workbook& book_;
  std::string out_;
  std::size_t row_ = 0, column_ = 0, style_ = 0;
  bool any_ = false, taken_ = false, formula_ = false, in_formula_ = false;
  std::string kind_, value_, formula_text_;
  Tally tally_;
  std::vector<CellRange> merged_;
};

std::string Workbook::text(std::size_t sheet) {
  if (!has(sheet))
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is a damaged workbook: its sheet '{}' is missing; save it "
                                  "again, or as CSV",
                                  package_.file(), base::shown(sheets_[sheet].name)));
  Writer writer(*this);
  package_.read(sheets_[sheet].part,
                {.begin = [&](std::string_view name,
                              const Attributes& attributes) { writer.begin(name, attributes); },
                 .end = [&](std::string_view name) { writer.end(name); },
                 .text = [&](std::string_view text) { writer.text(text); }});
  return writer.result();
}

}  // namespace parajoule::tables
