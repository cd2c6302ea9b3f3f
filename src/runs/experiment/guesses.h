#pragma once

// What people who know other tools call the keys of an experiment.

#include <string>
#include <string_view>

namespace parajoule::experiment {

/// "; did you mean 'learning_rate'?" for `lr`; empty for a word that nobody guesses.
std::string guessed(std::string_view key);

/// For an option of the command line that is none, such as `--epochs=3` or `--lr`: how to set the
/// key that it means. Empty if it means none.
std::string as_setting(std::string_view option);

}  // namespace parajoule::experiment
