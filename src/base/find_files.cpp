#include "base/find_files.h"

#include <algorithm>
#include <deque>
#include <set>

#include <fnmatch.h>
#include <glob.h>

#include "base/error.h"
#include "base/parse.h"

namespace parajoule::base {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> files_below(const fs::path& root, std::set<fs::path>& entered) {
  std::vector<fs::path> files;
  std::error_code broken;
  const std::string top = fs::canonical(root, broken);
  for (std::deque<fs::path> left = {root}; !left.empty();) {
    const fs::path folder = left.front(), real = fs::canonical(folder, broken);
    left.pop_front();
    const bool above_root = real != top && top.starts_with((real / "").native());
    if (above_root || !entered.insert(real).second) continue;
    for (const fs::directory_entry& entry : entries_of(folder))
      if (!entry.is_directory(broken))
        files.push_back(entry);
      else  // Links come last, so that a folder with two names keeps the place of its own.
        left.insert(entry.is_symlink() ? left.end() : left.begin(), entry);
  }
  std::ranges::sort(files);
  return files;
}

/// Whether the last parts of `path` match `pattern`.
bool ends_as(const std::string& path, const std::string& pattern) {
  for (std::size_t at = path.find('/'); at != path.npos; at = path.find('/', at + 1))
    if (fnmatch(pattern.c_str(), &path[at + 1], FNM_PATHNAME) == 0) return true;
  return false;
}

}  // namespace

bool is_hidden(std::string_view path) {
  // Folders only: checkpoints count files such as Thumbs.db as bad samples, and must still resume.
  constexpr std::string_view left_behind[] = {"__macosx", "@eadir", "__pycache__", "lost+found"};
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    if (name.starts_with('.') && name != "." && name != "..") return true;
    if (std::ranges::contains(left_behind, lower_case(name))) return true;
    path.remove_prefix(std::min(name.size() + 1, path.size()));
  }
  return false;
}

bool has_ending(std::string_view name, std::string_view ending) {
  return lower_case(name).ends_with(lower_case(ending));
}

std::vector<fs::directory_entry> entries_of(const fs::path& folder) {
  std::vector<fs::directory_entry> found;
  std::error_code failed;
  for (fs::directory_iterator at(folder, failed), end; !failed && at != end; at.increment(failed))
    if (!is_hidden(at->path().filename().native())) found.push_back(*at);
  if (failed) throw Error(Fault::input, folder.string() + ": " + failed.message());
  std::ranges::sort(found, {},
                    [](const auto& entry) -> const std::string& { return entry.path().native(); });
  return found;
}

std::vector<fs::path> paths_matching(const std::string& name) {
  std::error_code unknown;
  if (fs::symlink_status(name, unknown).type() != fs::file_type::not_found) return {name};
  const std::size_t deep = ("/" + name).find("/**/");
  glob_t matches{};
  std::vector<fs::path> found, below;
  const std::string front = deep == 0 ? "." : name.substr(0, deep);
  if (glob(front.c_str(), GLOB_BRACE | GLOB_TILDE, nullptr, &matches) == 0)
    found.assign(matches.gl_pathv, matches.gl_pathv + matches.gl_pathc);
  globfree(&matches);
  if (deep == name.npos) return found;
  for (std::set<fs::path> entered; const fs::path& folder : found)
    for (const fs::path& file : files_below(folder, entered))
      if (ends_as(file, name.substr(deep + 3))) below.push_back(file);
  return below;
}

std::vector<fs::path> find_files(const std::string& name,
                                 const std::function<bool(const fs::path&)>& wanted) {
  const std::vector<fs::path> paths = paths_matching(name);
  const bool pattern = name.find_first_of("*?[{") != name.npos;
  if (paths.empty())
    throw Error(Fault::input, name + (pattern ? ": no file matches this pattern"
                                              : ": No such file or directory"));
  std::vector<fs::path> files;
  std::error_code broken;
  for (std::set<fs::path> entered; const fs::path& path : paths) {
    if (!fs::is_directory(path, broken)) {
      files.push_back(path);
      continue;
    }
    for (const fs::path& file : files_below(path, entered))
      if (wanted(file) || (!file.has_extension() && !fs::exists(file, broken)))
        files.push_back(file);
  }
  return files;
}

}  // namespace parajoule::base
