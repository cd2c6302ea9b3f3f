#pragma once

// How PyTorch programs are made to tell the phases of their training: Python runs our
// `sitecustomize` first, which lies in a folder on PYTHONPATH. Its source is in
// python/parajoule/phases, and goes with the program.

#include <filesystem>
#include <string_view>

namespace parajoule::measure {

/// The name of a task's folder for the hook, before the task's process id.
inline constexpr std::string_view python_hook_prefix = "python-";

/// Makes the folder and its files. Throws Error{environment}.
void write_python_hook(const std::filesystem::path& folder);

}  // namespace parajoule::measure
