#include "analysis/hardware/installed_files.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "runs/launch/process.h"

namespace parajoule::hardware {
namespace {

namespace fs = std::filesystem;

/// Letter case does not matter, and a machine that is named after a GPU has all its spellings.
std::optional<std::string> installed_machine(const std::string& name) {
  const auto files = installed_files("machines");
  if (files.contains(name)) return files.at(name);
  const std::optional<GpuModel> gpu = find_gpu(name);
  for (const std::string_view wanted : {base::trimmed(name), gpu ? gpu->name : ""})
    for (const auto& [other, file] : files)
      if (base::lower_case(other) == base::lower_case(wanted)) return file;
  return {};
}

}  // namespace

std::map<std::string, std::string> installed_files(const fs::path& folder) {
  const auto [shared, source] = launch::installed_places(folder);
  std::map<std::string, std::string> files;
  std::error_code error;
  for (const fs::path& place : {folder, shared, source})
    for (const auto& entry : fs::directory_iterator(place, error))
      if (entry.path().extension() == ".toml" && entry.exists(error))
        files.emplace(entry.path().stem().string(), entry.path().lexically_normal().string());
  return files;
}

std::set<std::string> installed_names(const fs::path& folder) {
  std::set<std::string> names;
  for (const auto& [name, file] : installed_files(folder)) names.insert(base::shown(name));
  return names;
}

bool is_file(const std::string& name) {
  std::error_code error;
  return fs::exists(name, error) && !fs::is_directory(name, error);
}

std::string file_of_machine(const std::string& name) {
  if (name.find_first_of("./") != std::string::npos || is_file(name)) return name;
  if (const auto file = installed_machine(name)) return *file;
  std::set<std::string> names = installed_names("machines");
  for (const GpuModel& gpu : gpu_models()) names.emplace(gpu.name);
  const std::vector<std::string_view> known(names.begin(), names.end());
  throw base::Error(
      base::Fault::input,
      fmt::format("--machine {}: is neither a file, an installed machine nor a GPU of the table{}",
                  base::shown(name), hint_at_hardware(name, known)));
}

std::optional<NamedGpus> gpus_named(const std::string& name) {
  return is_file(name) || installed_machine(name) ? std::nullopt : gpus_in(name);
}

Machine machine_named(const std::string& name, std::optional<std::int64_t> ranks) {
  std::optional<NamedGpus> gpus = gpus_named(name);
  if (!gpus) return read_machine(file_of_machine(name));
  if (!gpus->count && ranks) gpus->count = std::max<std::int64_t>(1, *ranks);
  return machine_with(*gpus);
}

}  // namespace parajoule::hardware
