#include "metering/measure/python_hook.h"

#include <filesystem>
#include <string_view>

#include <fmt/format.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/plain_file.h"

namespace parajoule::measure {
namespace {

struct PythonFile {
  std::string_view name;
  std::string_view text;
};

constexpr PythonFile python_files[] = {
#include "python_files.inc"
};

}  // namespace

std::map<std::string, std::string> with_python_hook(std::map<std::string, std::string> regions) {
  const auto place = regions.find("PARAJOULE_REGIONS");
  if (place == regions.end()) return regions;
  // Of this task alone: others of the node write theirs at the same time.
  const std::filesystem::path folder =
      std::filesystem::path(place->second) / fmt::format("python-{}", getpid());
  std::error_code failed;
  std::filesystem::create_directories(folder / "parajoule_phases", failed);
  if (failed)
    throw base::Error(base::Fault::environment, fmt::format("cannot make the folder '{}': {}",
                                                            folder.string(), failed.message()));
  for (const PythonFile& file : python_files) base::write_text(folder / file.name, file.text);
  const auto others = base::environment("PYTHONPATH");
  regions["PYTHONPATH"] = folder.string() + (others && !others->empty() ? ":" + *others : "");
  return regions;
}

}  // namespace parajoule::measure
