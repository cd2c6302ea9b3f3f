#pragma once

#include <string>

#include "base/settings.h"
#include "runs/experiment/collected.h"

namespace parajoule::experiment {

/// What was set for the method `strategy`, with the options of its overlap and compression. Throws
/// Error{usage} if one of these was asked of a method that does not offer it.
base::Settings method_settings(const Collected& collected, const std::string& strategy);

/// What the key `load_balancing` comes to. Throws Error{usage} if it is `dynamic`, and the method,
/// its `speeds` or `elastic` do not allow that.
LoadBalancing load_balancing_of(const Experiment& experiment);

/// Throws Error{usage} if the method's rule does not hold with the optimizer or the groups, or if
/// clipping or float16 need a gradient of the whole model that the method never has.
void check_method(const Experiment& experiment);

/// Throws Error{usage} for what could be simulated but not trained: float16 with servers that
/// update the weights, and `elastic` with a method or options that fit only these ranks.
void check_trainable(const Experiment& experiment);

/// Whether this method, without a compression, takes the steps of one process and keeps no state. A
/// run can change between such methods. False for an unknown name.
bool equals_one_process(const std::string& strategy);

}  // namespace parajoule::experiment
