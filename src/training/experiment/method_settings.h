#pragma once

#include <string>

#include "base/settings.h"
#include "training/experiment/collected.h"

namespace parajoule::experiment {

/// What was set for the method `strategy`, with the options of `overlap` if it sums gradients
/// during the backward pass. Throws Error{usage} if an overlap was asked of one that does not.
base::Settings method_settings(const Collected& collected, const std::string& strategy,
                               const std::string& overlap);

/// Throws Error{usage} that names both if the rule of the method `strategy` does not hold with this
/// optimizer.
void check_optimizer(const std::string& strategy, const std::string& optimizer,
                     const base::Settings& settings);

/// Throws Error{usage} if the method `strategy` cannot train in this precision.
void check_precision(const std::string& strategy, const base::Settings& settings,
                     const std::string& precision);

/// Throws Error{usage} if the method `strategy` cannot go on when ranks leave or join, or if its
/// settings fit only these `ranks`.
void check_elastic(const std::string& strategy, const base::Settings& settings, int ranks);

}  // namespace parajoule::experiment
