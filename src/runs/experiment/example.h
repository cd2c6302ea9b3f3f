#pragma once

// The experiment file with every key explained, and the page docs/experiment.md: both from the
// tables of keys and choices.

#include <string>

#include "base/settings.h"
#include "runs/experiment/experiment.h"
#include "runs/experiment/read.h"
#include "runs/experiment/vocabulary.h"

namespace parajoule::experiment {

/// Reads back as an experiment with every key at its fallback, or at what --set of `request` says.
/// Throws Error{usage} as reading an experiment does.
std::string example(const Vocabulary& vocabulary, const Request& request = {});

/// Markdown.
std::string page(const Vocabulary& vocabulary);

/// What holds for an experiment, a line a setting: `key = value  # origin`.
std::string shown_settings(const Experiment& experiment);

/// An option as lines of an experiment file: its help as a comment, then `name = value`.
std::string explained(const base::Option& option);

}  // namespace parajoule::experiment
