#pragma once

// How PyTorch programs are made to tell the phases of their training: Python runs our
// `sitecustomize` first, which lies in a folder on PYTHONPATH. Its source is in
// python/parajoule/phases, and goes with the program.

#include <map>
#include <string>

namespace parajoule::measure {

/// What the command gets in its environment beside `regions`, which names the folder for regions:
/// PYTHONPATH with a folder that is made in that one. Throws Error{environment} if it cannot be.
std::map<std::string, std::string> with_python_hook(std::map<std::string, std::string> regions);

}  // namespace parajoule::measure
