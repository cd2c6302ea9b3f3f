#pragma once

// A run's copies of the small files that describe its model and its tokens. The run resumes and is
// exported as it was trained, whatever has become of the originals.

#include <filesystem>

#include "runs/experiment/experiment.h"

namespace parajoule::trainer {

/// Copies the configuration of `start_from` and the tokenizer into the run's folder. A copy follows
/// its original until the run's first checkpoint. Throws Error{environment}.
void keep_small_files(const experiment::Experiment& experiment,
                      const std::filesystem::path& run_folder);

}  // namespace parajoule::trainer
