#include "base/hub.h"

#include "base/environment.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::base {

namespace fs = std::filesystem;

/// The variables and their order are those of huggingface_hub's constants.py.
fs::path hub_cache() {
  for (const auto& [variable, below] : {std::pair{"HF_HUB_CACHE", ""},
                                        {"HUGGINGFACE_HUB_CACHE", ""},
                                        {"HF_HOME", "hub"},
                                        {"XDG_CACHE_HOME", "huggingface/hub"},
                                        {"HOME", ".cache/huggingface/hub"}})
    if (const auto folder = environment(variable); folder && !folder->empty())
      return fs::path(from_home(*folder)) / below;
  return {};
}

std::optional<fs::path> hub_snapshot(const std::string& name, std::string_view file) {
  std::string folder = "models--";
  for (const char letter : name) folder += letter == '/' ? "--" : std::string(1, letter);
  const fs::path repository = hub_cache() / folder, snapshots = repository / "snapshots";
  std::error_code error;
  const std::string main(trimmed(text_if_any(repository / "refs/main")));
  if (!main.empty() && fs::exists(snapshots / main / file, error)) return snapshots / main;
  std::optional<fs::path> first;
  for (const fs::path& snapshot : fs::directory_iterator(snapshots, error))
    if (fs::exists(snapshot / file, error) && (!first || snapshot < *first)) first = snapshot;
  return first;
}

}  // namespace parajoule::base
