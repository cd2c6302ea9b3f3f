#include "base/tables/text.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/encoding.h"
#include "base/error.h"
#include "base/file_kind.h"
#include "base/tables/workbook.h"
#include "base/text.h"

namespace parajoule::tables {

Text::Text(std::string_view bytes, const std::string& file,
           const std::function<bool(std::string_view)>& fits) {
  if (Workbook::is_one(bytes)) {
    take_sheet(bytes, file, fits);
    return;
  }
  const base::FileFormat format = base::file_format(bytes);
  const std::string_view disguise =
      format.kind == base::FileKind::zip
          ? "is an archive or a workbook: unpack it, or save the sheet as CSV"
          : format.obstacle;
  if (!disguise.empty())
    throw base::Error(base::Fault::input, fmt::format("'{}' {}", file, disguise));
  if (std::ranges::count(bytes.substr(0, 2), '\0') == 1)
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' has zero bytes, as UTF-16 without a byte order mark has: "
                                  "save it as UTF-8",
                                  file));
  view_ = base::as_utf8(bytes, own_);
}

void Text::take_sheet(std::string_view bytes, const std::string& file,
                      const std::function<bool(std::string_view)>& fits) {
  Workbook book(bytes, file);
  const std::vector<std::string> names = book.sheets();
  if (names.empty())
    throw base::Error(base::Fault::input, fmt::format("'{}' has no sheet with cells", file));
  std::size_t chosen = 0;
  while (chosen < names.size() && !(book.has(chosen) && fits(own_ = book.text(chosen)))) ++chosen;
  if (chosen == names.size()) {
    // The table may have been on a missing sheet, whose `text` then says so.
    for (chosen = 0; chosen < names.size() && book.has(chosen);) ++chosen;
    if (chosen == names.size()) chosen = 0;
    own_ = book.text(chosen);
  }
  view_ = own_;
  is_workbook_ = true;
  from_1904_ = book.from_1904();
  if (names.size() > 1) sheet_ = fmt::format(" (sheet '{}')", base::shown(names[chosen]));
}

}  // namespace parajoule::tables
