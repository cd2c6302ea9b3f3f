#pragma once

// Programs and data of other packages. A build in a conda environment finds them there, whether or
// not that environment is activated.

#include <string>

namespace parajoule::base {

/// The conda environment of this build. Empty if it had none, or if the variable PARAJOULE_CONDA is
/// set and empty.
std::string conda_folder();

/// The path of the program in `conda` if it is there; otherwise `name`, to be searched on PATH.
std::string packaged_program(const std::string& name, const std::string& conda = conda_folder());

/// `path`, unless it is below /usr/share, does not exist, and has a counterpart in `conda`/share.
std::string packaged_data(const std::string& path, const std::string& conda = conda_folder());

}  // namespace parajoule::base
