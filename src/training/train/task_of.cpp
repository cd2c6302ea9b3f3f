#include "training/train/task_of.h"

#include "training/data/following.h"

namespace parajoule::train {

nn::Fields fields_of(const weather::Grid& grid) {
  nn::Fields fields{.variables = {},
                    .latitudes = grid.latitudes,
                    .width = std::int64_t(grid.longitudes.size()),
                    .mask = grid.mask,
                    .climatology = grid.climatology};
  for (const weather::Variable& variable : grid.variables)
    fields.variables.push_back(
        {.name = variable.name, .unit = variable.unit, .deviation = variable.deviation});
  return fields;
}

std::unique_ptr<nn::Task> task_of(const data::Dataset& dataset) {
  const auto* weather = dynamic_cast<const data::Following*>(&dataset.whole());
  if (!weather) return nn::classification(int(dataset.outputs()));
  return nn::forecast(fields_of(weather->series().grid()), weather->steps());
}

}  // namespace parajoule::train
