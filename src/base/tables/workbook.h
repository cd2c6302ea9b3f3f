#pragma once

// Workbooks of spreadsheets (.xlsx, ECMA-376 part 1), each sheet as comma-separated text.

#include <string>
#include <string_view>
#include <vector>

#include "base/tables/sheet.h"
#include "base/tables/xml.h"

namespace parajoule::tables {

class Workbook {
 public:
  /// Whether `bytes` begin as a packed file does and hold a workbook.
  static bool is_one(std::string_view bytes);

  /// `bytes` must outlive it. Throws as `Package`.
  Workbook(std::string_view bytes, const std::string& file);

  /// Names of the sheets that are shown, in their order.
  std::vector<std::string> sheets() const;

  /// Whether the file holds this sheet, and not only its name.
  bool has(std::size_t sheet) const { return package_.has(sheets_[sheet].part); }

  /// A line for each row, by its number. Numbers have all their digits, dates are
  /// `2025-11-30T10:11:12.345`, times without a date `01:02:03`, percentages `5.7%`. A text like
  /// `1.012` is in quotes. Of formulas it has the results that are stored. Units in formats, merged
  /// cells and totals: see `sheet.h`. Throws Error{input} if the sheet, or a part that its cells
  /// need, is missing.
  std::string text(std::size_t sheet);

  bool from_1904() const { return from_1904_; }

 private:
  enum class Shows : char { number, date, duration, percentage };
  struct Sheet {
    std::string name, part;
  };
  class Writer;

  void read_sheets();
  void read_styles();
  void read_strings();

  Package package_;
  std::vector<Sheet> sheets_;
  std::vector<Shows> styles_;
  std::vector<FormatUnit> units_;  ///< of each style
  std::vector<std::string> strings_;
  bool from_1904_ = false;  ///< days are counted from there
};

}  // namespace parajoule::tables
