#pragma once

// What the program that trains says of a study's points, before any is run.

#include <vector>

#include "runs/study/plan.h"
#include "runs/study/settings.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Of each point, in their order; those that are refused already are not asked about. Throws
/// Error{environment} if there is nobody to ask.
std::vector<study::Examined> examined(const study::Study& study,
                                      const std::vector<study::Point>& points);

/// The paths of `bin/parajoule` and of a program in `libexec/parajoule`. A sweep runs in the
/// former, or in `parajoule-hosts`.
std::string main_program();
std::string libexec_program(const std::string& name);

/// `key=value`.
std::string assignment(const study::Assignment& said);

inline constexpr std::size_t most_of_experiment = 1 << 20;  ///< bytes

/// The text that the runs of a study vary.
std::string experiment_of(const study::Study& study);

}  // namespace parajoule::cli
