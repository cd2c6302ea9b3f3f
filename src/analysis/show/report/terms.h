#pragma once

// The terms that all parts of a report use.

#include <string>

#include "analysis/results/point.h"
#include "analysis/statistics/decimal.h"
#include "analysis/statistics/moments.h"

namespace parajoule::report {

using results::distinct, results::grouped, results::series_of;
using results::Evaluation, results::Measured, results::Point, results::Series, results::Target;
using statistics::Sample, statistics::sample_of, statistics::supported;

struct RunName {
  std::string name, id;

  std::string text() const { return name + " (" + id + ")"; }
};

}  // namespace parajoule::report
