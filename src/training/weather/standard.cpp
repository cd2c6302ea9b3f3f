#include "training/weather/standard.h"

#include "base/error.h"

namespace parajoule::weather {

namespace {

PARAJOULE_VECTORISED void scale(float* values, std::size_t count, float mean, float by) {
  for (std::size_t i = 0; i < count; ++i) values[i] = (values[i] - mean) * by;
}

/// What is masked may be no number, so it is replaced, not multiplied.
PARAJOULE_VECTORISED void clear_masked(float* values, std::size_t count, const float* mask) {
  for (std::size_t i = 0; i < count; ++i) values[i] = mask[i] != 0 ? values[i] : 0;
}

}  // namespace

void standardise(const Variable& variable, std::span<const float> mask, std::span<float> values) {
  base::ensure(mask.empty() || mask.size() == values.size(), "each value has its mask");
  scale(values.data(), values.size(), float(variable.mean), float(1 / variable.deviation));
  if (!mask.empty()) clear_masked(values.data(), values.size(), mask.data());
}

void standardise(const Grid& grid, std::span<float> state) {
  const std::size_t cells = grid.latitudes.size() * grid.longitudes.size();
  for (std::size_t v = 0; v < grid.variables.size(); ++v)
    standardise(grid.variables[v], std::span(grid.mask).subspan(v * cells, cells),
                state.subspan(v * cells, cells));
}

}  // namespace parajoule::weather
