#pragma once

// What `parajoule evaluate` and `parajoule predict` print.

#include <cstdint>
#include <string>
#include <vector>

#include "training/experiment/read.h"

namespace parajoule::trainer {

struct InferenceWords {
  std::string from;  ///< whose weights; none: the last run of the experiment
  bool json = false;
  std::vector<std::string> images;  ///< files and folders
  std::int64_t top = 1;
};

/// Prints the metrics of a run's last weights on the validation set.
int evaluate_run(const experiment::Request& request, const InferenceWords& words);

/// Prints the most probable classes of images, by the best weights if the run kept them. If an
/// image cannot be read, the others are printed and the status is that of a wrong input.
int predict_run(const experiment::Request& request, const InferenceWords& words);

}  // namespace parajoule::trainer
