// Any bytes as a table: refused as a bad input, or handed on line by line, and clean when read
// again.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "base/error.h"
#include "base/tables/clean.h"
#include "base/tables/lines.h"
#include "base/tables/text.h"

using namespace parajoule;

namespace {

constexpr tables::Column columns[] = {{"time", tables::Holds::seconds},
                                      {"start", tables::Holds::time},
                                      {"name"},
                                      {"watts*", tables::Holds::number, "W"}};

bool is_head(std::string_view line) { return line.contains("time"); }

constexpr tables::Layout layout{.columns = columns, .is_head = is_head, .remark = '#'};

void claim(bool holds) {
  if (!holds) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  try {
    const tables::Text text(bytes, "table",
                            [](std::string_view sheet) { return is_table(sheet, layout); });
    const auto table = tables::clean(text.view(), layout, {}, "table");
    if (!table) return 0;
    claim(std::ranges::count(table->text, '\n') <= std::ranges::count(text.view(), '\n') + 1);
    claim(tables::clean(table->text, layout, {.decimal = tables::DecimalMark::point}, "table")
              .has_value());
  } catch (const base::Error& error) {
    claim(error.fault == base::Fault::input);
  }
  return 0;
}
