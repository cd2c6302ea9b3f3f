#pragma once

// The files that come with the program, and the machines among them. A missing file is an
// Error{input}.

#include <filesystem>
#include <map>
#include <set>
#include <string>

#include "analysis/hardware/gpu_machine.h"

namespace parajoule::hardware {

/// Returns the paths of FOLDER/NAME.toml by name. The folder may lie here, beside an installed
/// program, or in the tree that the program was built in.
std::map<std::string, std::string> installed_files(const std::filesystem::path& folder);
/// Returns those names, as a message may show them.
std::set<std::string> installed_names(const std::filesystem::path& folder);

bool is_file(const std::string& name);

/// The GPUs that the value of `--machine` names, unless it is a file or an installed machine.
std::optional<NamedGpus> gpus_named(const std::string& name);

/// Returns the machine of a file, an installed one, or one with the named GPUs. Without a count in
/// the name, that has no more GPUs in a node than `ranks`.
Machine machine_named(const std::string& name, std::optional<std::int64_t> ranks = {});

/// A path stays as it is.
std::string file_of_machine(const std::string& name);

}  // namespace parajoule::hardware
