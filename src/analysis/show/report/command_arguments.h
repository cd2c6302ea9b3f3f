#pragma once

// What tells measured commands of one program apart: repeats are runs of the same command.

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "analysis/run/run.h"

namespace parajoule::report {

/// The parts of a command line by what they set, in their order: `--lr` and `--lr 0.1`, the place
/// of a word without a name and the word; then on how many nodes and by how many processes it ran.
/// Without seeds and places for output, in which repeats differ.
using Arguments = std::vector<std::pair<std::string, std::string>>;
Arguments arguments_of(const run::Run& run);
/// The same of the command line alone.
Arguments arguments_in(const std::string& command);

/// The script that a command line runs, with its folder as it was typed; empty if there is none.
std::filesystem::path script_of(const std::string& command);

/// The script, module or executable that a command line runs, without its folder and its launcher.
std::string program_of(const std::string& command);

/// For each command of a series how it is told from the others, as `, --lr 0.1`; empty where
/// nothing does. Different commands never get the same.
std::vector<std::string> differences(const std::vector<Arguments>& commands);

}  // namespace parajoule::report
