#pragma once

// Lines of a text and cells of a line. Nothing here is copied: a log has a million lines.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::tables {

class Lines {
 public:
  /// A mark of the byte order in front is passed over.
  explicit Lines(std::string_view text);

  /// The next line that is not blank, without its end.
  bool next(std::string_view& line);
  std::size_t number() const { return number_; }  ///< of that line, from 1

 private:
  std::string_view rest_;
  std::size_t number_ = 0;
};

/// The rows of a table: lines, of which a quoted cell may join several (RFC 4180).
class Rows {
 public:
  /// `first_line`: the number of the text's first line. A line that begins with `remark` has no
  /// cells, so a quote in it joins no lines.
  Rows(std::string_view text, char separator, std::size_t first_line = 1, char remark = '\0')
      : rest_(text), separator_(separator), remark_(remark), number_(first_line - 1) {}

  /// The next row that is not blank, without its end.
  bool next(std::string_view& row);
  std::size_t number() const { return number_; }  ///< of its first line, from 1
  std::size_t lines() const { return lines_; }    ///< that it takes
  bool ended() const { return ended_; }           ///< a line end stands behind it
  /// The first line with a quote that never ends, which then ends with its line; 0: none.
  std::size_t open_quote() const { return open_quote_; }

 private:
  /// `first` is the end of the row's first line.
  std::size_t end_of_row(std::size_t first) const;

  std::string_view rest_;
  char separator_, remark_;
  std::size_t number_, lines_ = 1, open_quote_ = 0;
  bool ended_ = true;
};

struct Cell {
  std::string_view text;  ///< without the blanks around it; quotes within quotes stay doubled
  bool quoted = false;
};

/// Takes a cell from the front of a row. False: it was the last.
bool take_cell(std::string_view& row, char separator, Cell& cell);

/// The cells of a row, without the blanks around them and the quotes of RFC 4180. `cells` is
/// filled anew. A quote that does not end lasts to the end of the row.
void split(std::string_view row, char separator, std::vector<std::string_view>& cells);

/// A cell with each doubled quote as one.
std::string unquoted(std::string_view cell);

/// What is wrong with a line that has more or fewer cells than its head line.
std::string wrong_count(std::size_t cells, std::size_t columns);

/// The place of a column in a head line.
std::optional<std::size_t> column(const std::vector<std::string_view>& head, std::string_view name);

}  // namespace parajoule::tables
