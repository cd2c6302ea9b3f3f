#include "training/train/task_of.h"

#include "training/data/following.h"
#include "training/data/text.h"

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

nn::Output output_for(const data::Dataset& dataset) {
  if (dynamic_cast<const data::Text*>(&dataset.whole())) return nn::Output::tokens;
  return dataset.target().element == base::Element::int64 ? nn::Output::classes
                                                          : nn::Output::fields;
}

void cut_for_model(const experiment::Experiment& experiment, data::Dataset& dataset) {
  auto* const text = dynamic_cast<data::Text*>(&dataset);
  const experiment::Choice& model = experiment.model;
  if (!text || nn::model(model.name).usual.output != nn::Output::tokens) return;
  text->cut(model.settings.whole("context"), model.settings.whole("vocabulary"));
  constexpr std::int64_t quickly_read = 4'000'000;
  if (experiment.on_bad_sample == data::OnBadSample::abort) text->scan(quickly_read);
}

std::unique_ptr<nn::Task> task_of(const data::Dataset& dataset) {
  if (output_for(dataset) == nn::Output::tokens) return nn::next_token();
  const auto* weather = dynamic_cast<const data::Following*>(&dataset.whole());
  if (!weather) return nn::classification(int(dataset.outputs()));
  return nn::forecast(fields_of(weather->series().grid()), weather->steps());
}

}  // namespace parajoule::train
