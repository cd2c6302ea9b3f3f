#pragma once

// What is known of a run's learning rate before the run begins.

#include "parallel/methods/regimes.h"
#include "runs/experiment/experiment.h"

namespace parajoule::experiment {

/// The course of a training in which the loss does not fall, so that a rate that follows the loss
/// decays as early as it can. Its steps are unknown. Throws Error{usage} if the options of the
/// schedule do not fit together.
methods::Course course_of(const Experiment& experiment);

/// Throws Error{usage} if the method would wait in vain for something in that course.
void check_course(const Experiment& experiment);

}  // namespace parajoule::experiment
