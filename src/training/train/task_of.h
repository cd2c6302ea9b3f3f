#pragma once

// What a model is trained for follows from its data.

#include <memory>

#include "training/data/dataset.h"
#include "training/nn/forecast.h"
#include "training/weather/series.h"

namespace parajoule::train {

/// Of a data set and all that are like it.
std::unique_ptr<nn::Task> task_of(const data::Dataset& dataset);

/// What the task of a forecast has to know of them.
nn::Fields fields_of(const weather::Grid& grid);

}  // namespace parajoule::train
