#pragma once

// What weights were trained to do, which their shapes do not tell. It is kept with them.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/archive.h"
#include "runs/experiment/experiment.h"
#include "training/data/dataset.h"
#include "training/weather/series.h"

namespace parajoule::train {

/// The model's settings, and what its inputs and outputs are: classes, weather variables, tokens.
base::Archive learnt_by(const experiment::Experiment& experiment, const data::Dataset& data);
/// The model's settings alone.
base::Archive learnt_by(const experiment::Choice& model);

/// What has another meaning now: "fourcastnet.target was tendency and is now direct". Empty where
/// nothing has, or where nothing was kept, as by earlier versions.
std::string difference(const base::Archive& then, const base::Archive& now);

/// Whether all that was kept `then` is the same `now`. Earlier versions kept less.
bool unchanged(const base::Archive& then, const base::Archive& now);

/// What a classifier takes and gives.
struct LearntImages {
  std::string data_set;
  data::Shape shape;
  std::vector<std::string> classes;
  std::map<std::string, std::string> preprocessing;  ///< options of the data set, as written
};

/// None for weather, and for weights of earlier versions.
std::optional<LearntImages> learnt_images(const base::Archive& then);

/// What a language model takes and gives.
struct LearntText {
  bool bytes;  ///< if not, the tokens of the user's tokeniser
  std::int64_t vocabulary;
};

/// Throws Error{input} for the weights of other models.
LearntText learnt_text(const base::Archive& then);

/// `variables` with the mean and deviation by which they were standardised when `then` was learnt;
/// as they are if that was not kept.
std::vector<weather::Variable> as_learnt(const base::Archive& then,
                                         std::vector<weather::Variable> variables);

}  // namespace parajoule::train
