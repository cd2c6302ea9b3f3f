#pragma once

#include <cstdint>
#include <string>

#include "training/experiment/read.h"

namespace parajoule::trainer {

struct ForecastWords {
  std::int64_t steps = 4;
  std::string from;             ///< whose weights; none: the last run of the experiment
  std::string to = "forecast";  ///< folder of the page
};

/// Forecasts with the weights of a run, prints how good it is and writes a page of maps and curves.
int forecast_run(const experiment::Request& request, const ForecastWords& words);

}  // namespace parajoule::trainer
