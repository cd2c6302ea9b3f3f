#pragma once

// How a GPU's power and speed follow from its power limit.

#include <optional>
#include <string>

#include "analysis/hardware/machine.h"

namespace parajoule::hardware {

/// Sets the limit, and the power of each kind of work to its usual share of the limit.
void assume_watts(Machine& machine, base::Watts limit);

/// The lowest limit that does not slow a GPU which draws so much in matrix products.
base::Watts limit_for(base::Watts compute);

/// The factor on the time of a GPU's work, at a share of the lowest limit that does not slow it.
double slowdown_at(double share);
/// The factor that `set_power_limit` has applied to this machine.
double slowdown_of(const Machine& machine);
/// Divides the rates of the GPUs' operators by the factor.
void slow_down(Machine& machine, double factor);

/// Says why the effect of this limit cannot be predicted, if so.
std::optional<std::string> objection_to_limit(const Machine& machine, base::Watts limit);
/// A lower limit lowers power and speed. One above the default raises only the power.
void set_power_limit(Machine& machine, base::Watts limit);

}  // namespace parajoule::hardware
