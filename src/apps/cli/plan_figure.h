#pragma once

// The figure of `parajoule plan --figure`: the energy of each run against its time.

#include <string>

#include "analysis/predict/plan/answer.h"

namespace parajoule::cli {

/// The answer's table must not be empty.
std::string plan_svg(const plan::Answer& answer);

}  // namespace parajoule::cli
