#pragma once

#include <string>

#include "base/settings.h"
#include "runs/experiment/collected.h"

namespace parajoule::experiment {

/// What was set for the method `strategy`, with the options of its overlap and compression. Throws
/// Error{usage} if one of these was asked of a method that does not offer it.
base::Settings method_settings(const Collected& collected, const std::string& strategy);

/// Throws Error{usage} that names both if the rule of the method `strategy` does not hold with this
/// optimizer.
void check_optimizer(const std::string& strategy, const base::Settings& options,
                     const std::string& optimizer, const base::Settings& settings);

/// Throws Error{usage} if the method `strategy` cannot train in this precision.
void check_precision(const std::string& strategy, const base::Settings& settings,
                     const std::string& precision);

/// Throws Error{usage} if the method `strategy` cannot go on when ranks leave or join, or if its
/// settings fit only these `ranks`.
void check_elastic(const std::string& strategy, const base::Settings& settings, int ranks);

/// Whether this method, without a compression, takes the steps of one process and keeps no state. A
/// run can change between such methods. False for an unknown name.
bool equals_one_process(const std::string& strategy);

/// Throws Error{usage} that names `key` if the method never has a gradient of the whole model.
void need_whole_gradient(const std::string& strategy, const base::Settings& settings,
                         const std::string& key);

}  // namespace parajoule::experiment
