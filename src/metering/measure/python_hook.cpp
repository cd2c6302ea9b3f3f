#include "metering/measure/python_hook.h"

#include <fmt/format.h>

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

void write_python_hook(const std::filesystem::path& folder) {
  std::error_code failed;
  std::filesystem::create_directories(folder / "parajoule_phases", failed);
  if (failed)
    throw base::Error(base::Fault::environment, fmt::format("cannot make the folder '{}': {}",
                                                            folder.string(), failed.message()));
  for (const PythonFile& file : python_files) base::write_text(folder / file.name, file.text);
}

}  // namespace parajoule::measure
