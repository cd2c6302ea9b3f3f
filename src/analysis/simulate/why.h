#pragma once

// `parajoule rehearse --why`: what a step spends its time on.

#include <string>

#include "analysis/simulate/rehearsal.h"

namespace parajoule::simulate {

/// A few lines: by the model of bounds.h, or where that does not hold what the rehearsal shows.
std::string why_text(const Rehearsal& rehearsal, const Outcome& outcome);

}  // namespace parajoule::simulate
