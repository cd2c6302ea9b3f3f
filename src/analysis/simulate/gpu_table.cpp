#include "analysis/simulate/gpu_table.h"

#include "base/error.h"
#include "base/parse.h"
#include "base/tables/lines.h"

namespace parajoule::simulate {

std::vector<GpuModel> gpu_models() {
  constexpr std::string_view rows[] = {
#include "free_rows.inc"
  };
  std::vector<GpuModel> models;
  for (const std::string_view row : rows) {
    std::vector<std::string_view> cells;
    tables::split(row, ',', cells);
    const double peak = base::parse_number<double>(cells.at(1)).value_or(0);
    base::ensure(peak > 0, "each GPU of the table has a peak");
    models.push_back({.name = cells[0], .peak_flops_per_second = peak});
  }
  return models;
}

}  // namespace parajoule::simulate
