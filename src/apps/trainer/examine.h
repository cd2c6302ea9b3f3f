#pragma once

// What `parajoule sweep` asks before it runs anything: which of many variations of an experiment
// can be trained, and every setting that would hold for each.

#include <string>
#include <vector>

#include "runs/study/settings.h"
#include "training/experiment/read.h"

namespace parajoule::trainer {

/// `points`: assignments as `--set` takes them, a line each, on top of those of `request`.
std::vector<study::Examined> examine(const experiment::Request& request,
                                     const std::vector<std::string>& points);

/// What two runs must have in common to be repeats: all but names and folders, and the threads that
/// follow from the machine.
study::Settings settings_of_run(const experiment::Experiment& experiment);

}  // namespace parajoule::trainer
