#include "base/packaged.h"

#include <unistd.h>

#include "base/environment.h"

namespace parajoule::base {

std::string conda_folder() {
  if (environment("PARAJOULE_CONDA") == "") return {};
  return PARAJOULE_CONDA;
}

std::string packaged_program(const std::string& name, const std::string& conda) {
  const std::string program = conda + "/bin/" + name;
  return !conda.empty() && access(program.c_str(), X_OK) == 0 ? program : name;
}

std::string packaged_data(const std::string& path, const std::string& conda) {
  if (conda.empty() || !path.starts_with("/usr/share/") || access(path.c_str(), F_OK) == 0)
    return path;
  const std::string counterpart = conda + path.substr(path.find("/share/"));
  return access(counterpart.c_str(), F_OK) == 0 ? counterpart : path;
}

}  // namespace parajoule::base
