#pragma once

// What a model is trained for follows from its data.

#include <memory>

#include "runs/experiment/experiment.h"
#include "training/data/dataset.h"
#include "training/nn/catalog.h"
#include "training/nn/forecast.h"
#include "training/weather/series.h"

namespace parajoule::train {

/// What a model must give for the samples of a data set.
nn::Output output_for(const data::Dataset& dataset);

/// Cuts a text into the samples of the experiment's language model; other data and models need
/// nothing. Throws Error{input} if the text is too short or begins with unknown tokens.
void cut_for_model(const experiment::Experiment& experiment, data::Dataset& dataset);

/// Of a data set and all that are like it.
std::unique_ptr<nn::Task> task_of(const data::Dataset& dataset);

/// What the task of a forecast has to know of them.
nn::Fields fields_of(const weather::Grid& grid);

}  // namespace parajoule::train
