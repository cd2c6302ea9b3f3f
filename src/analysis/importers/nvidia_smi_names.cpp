#include "analysis/importers/nvidia_smi_names.h"

#include <algorithm>
#include <set>

namespace parajoule::importers {
namespace {

std::optional<std::size_t> numbering_column(const std::vector<std::string_view>& head) {
  for (const char* name : {"gpu_index", "gpu_idx", "gpu_id"})
    if (const auto place = column(head, name)) return place;
  return {};
}

}  // namespace

std::optional<std::size_t> renamed_power(const std::vector<std::string_view>& head) {
  if (!column(head, "timestamp") || (!numbering_column(head) && !column(head, "gpu"))) return {};
  for (const char* name : {"gpu_power_w", "power_draw_w", "power_draw", "power_w", "power_watts"})
    if (const auto place = column(head, name)) return place;
  return {};
}

std::optional<std::size_t> renamed_index(const std::vector<std::string_view>& head, Lines rows) {
  if (const auto place = numbering_column(head)) return place;
  const auto place = column(head, "gpu");
  if (!place) return {};
  constexpr std::size_t most_rows = 64;
  std::vector<std::string_view> cells, values;
  for (std::string_view row; values.size() < most_rows && rows.next(row);) {
    split(row, ',', cells);
    if (cells.size() == head.size() && cells[*place] != "gpu") values.push_back(cells[*place]);
  }
  const std::size_t cycle = std::set<std::string_view>(values.begin(), values.end()).size();
  if (cycle < 2 || values.size() < 2 * cycle) return {};
  const bool repeats =
      std::equal(values.begin() + std::ptrdiff_t(cycle), values.end(), values.begin());
  return repeats ? place : std::nullopt;
}

}  // namespace parajoule::importers
