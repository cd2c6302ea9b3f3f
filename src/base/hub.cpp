#include "base/hub.h"

#include <algorithm>

#include "base/environment.h"
#include "base/plain_file.h"
#include "base/shell.h"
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

bool is_hub_name(const std::string& name) {
  std::error_code error;
  return std::ranges::count(name, '/') == 1 && shell_word(name) == name && !name.ends_with('/') &&
         !name.ends_with(".ckpt") && !name.ends_with(".safetensors") &&
         !fs::exists(fs::path(name).parent_path(), error);
}

std::optional<fs::path> hub_snapshot(const std::string& name,
                                     std::initializer_list<std::string_view> files) {
  std::string folder = "models--";
  for (const char letter : name) folder += letter == '/' ? "--" : std::string(1, letter);
  const fs::path repository = hub_cache() / folder, snapshots = repository / "snapshots";
  std::error_code error;
  const auto has_one = [&](const fs::path& snapshot) {
    return std::ranges::any_of(files,
                               [&](auto file) { return fs::exists(snapshot / file, error); });
  };
  const std::string main(trimmed(text_if_any(repository / "refs/main")));
  if (!main.empty() && has_one(snapshots / main)) return snapshots / main;
  std::optional<fs::path> first;
  for (const fs::path& snapshot : fs::directory_iterator(snapshots, error))
    if (has_one(snapshot) && (!first || snapshot < *first)) first = snapshot;
  return first;
}

}  // namespace parajoule::base
