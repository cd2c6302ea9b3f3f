#include "base/hub.h"

#include <algorithm>
#include <set>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/shell.h"
#include "base/text.h"

namespace parajoule::base {

namespace fs = std::filesystem;

namespace {

/// Replaces $NAME and ${NAME} as Python's os.path.expandvars does: an unset variable stays.
std::string with_variables_expanded(std::string path) {
  constexpr const char* letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
  for (std::size_t at = 0; (at = path.find('$', at)) != path.npos;) {
    const std::size_t brace = path[at + 1] == '{' ? 1 : 0, begin = at + 1 + brace;
    const std::size_t end = std::min(path.find_first_not_of(letters, begin), path.size());
    const auto value = environment(path.substr(begin, end - begin));
    if (value && (brace == 0 || path[end] == '}')) {
      path.replace(at, end + brace - at, *value);
      at += value->size();
    } else {
      at = end;
    }
  }
  return path;
}

/// Returns a snapshot's folder, followed by the branches and tags that point to it.
std::string with_branches(const fs::path& snapshot) {
  std::set<std::string> branches;
  std::error_code error;
  for (const fs::path& ref : fs::directory_iterator(snapshot / "../../refs", error))
    if (fs::is_regular_file(ref, error) &&
        trimmed(text_if_any(ref)) == snapshot.filename().string())
      branches.insert(ref.filename().string());
  if (branches.empty()) return snapshot.string();
  return fmt::format("{} ({})", snapshot.string(), fmt::join(branches, ", "));
}

/// Returns the model's folder in the Hub's cache, and in the one that only Transformers 4 uses.
std::vector<fs::path> repositories_of(const std::string& name) {
  std::string folder = "models--";
  for (const char letter : name) folder += letter == '/' ? "--" : std::string(1, letter);
  std::vector<fs::path> repositories{hub_cache() / folder};
  if (const auto cache = environment("TRANSFORMERS_CACHE"); cache && !cache->empty()) {
    const fs::path other = fs::path(with_variables_expanded(from_home(*cache))) / folder;
    if (std::error_code error; !fs::equivalent(other, repositories[0], error))
      repositories.push_back(other);
  }
  return repositories;
}

}  // namespace

/// The variables and their order are those of huggingface_hub's constants.py.
fs::path hub_cache() {
  for (const auto& [variable, below] : {std::pair{"HF_HUB_CACHE", ""},
                                        {"HUGGINGFACE_HUB_CACHE", ""},
                                        {"HF_HOME", "hub"},
                                        {"XDG_CACHE_HOME", "huggingface/hub"},
                                        {"HOME", ".cache/huggingface/hub"}})
    if (const auto folder = environment(variable); folder && !folder->empty())
      return fs::path(with_variables_expanded(from_home(*folder))) / below;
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
  std::error_code error;
  const auto has_one = [&](const fs::path& snapshot) {
    return std::ranges::any_of(files,
                               [&](auto file) { return fs::exists(snapshot / file, error); });
  };
  std::set<fs::path> revisions;  // Both caches may have the same one.
  std::vector<fs::path> snapshots;
  for (const fs::path& repository : repositories_of(name)) {
    const fs::path folder = repository / "snapshots";
    const std::string main(trimmed(text_if_any(repository / "refs/main")));
    if (!main.empty() && has_one(folder / main)) return folder / main;
    for (const fs::path& snapshot : fs::directory_iterator(folder, error)) {
      if (!fs::is_directory(snapshot, error) || snapshot.filename().string().starts_with('.'))
        continue;
      revisions.insert(snapshot.filename());
      if (has_one(snapshot)) snapshots.push_back(snapshot);
    }
  }
  if (snapshots.empty()) return {};
  if (revisions.size() == 1) return snapshots.front();
  std::set<std::string> choices;
  for (const fs::path& snapshot : snapshots) choices.insert(shown(with_branches(snapshot), 400));
  throw Error(
      Fault::input,
      fmt::format("{}: Hugging Face's cache has {} revisions, but no {} of the branch main; "
                  "download that, or give a revision's folder: {}",
                  shown(name, 300), revisions.size(), *files.begin(), fmt::join(choices, ", ")));
}

}  // namespace parajoule::base
