#include "apps/trainer/vocabulary.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "training/data/catalog.h"
#include "training/data/known_size.h"
#include "runs/experiment/alternatives.h"
#include "training/nn/catalog.h"

namespace parajoule::trainer {
namespace {

std::vector<experiment::Alternative> data_sets() {
  std::vector<experiment::Alternative> entries;
  for (const auto& kind : data::kinds()) {
    entries.push_back({kind.name, kind.summary, "", kind.options});
  }
  return entries;
}

}  // namespace

experiment::Vocabulary vocabulary() {
  std::vector<experiment::ChoiceKey> choices = {
      {"model", experiment::usual_model, "the model", experiment::alternatives(nn::models())},
      {"data", data::usual_data, "the data set", data_sets()}};
  std::ranges::move(experiment::method_choices(), std::back_inserter(choices));
  return {.choices = std::move(choices), .recipes = experiment::recipes()};
}

}  // namespace parajoule::trainer
