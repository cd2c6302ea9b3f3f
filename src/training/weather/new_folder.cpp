#include "training/weather/new_folder.h"

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::weather {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view unfinished_name = ".unfinished";

[[noreturn]] void refuse(const fs::path& folder, std::string_view why) {
  throw base::Error(base::Fault::usage, fmt::format("{}: {}", folder.string(), why));
}

void need(const fs::path& folder, const std::error_code& failed) {
  if (failed)
    throw base::Error(base::Fault::environment,
                      fmt::format("{}: cannot be created: {}", folder.string(), failed.message()));
}

/// But for what somebody left unfinished.
bool holds_something(const fs::path& folder) {
  const fs::directory_iterator entries(folder);
  return std::any_of(begin(entries), end(entries), [](const fs::directory_entry& entry) {
    return entry.path().filename() != unfinished_name;
  });
}

}  // namespace

NewFolder::NewFolder(fs::path folder)
    : folder_(std::move(folder)), unfinished_(folder_ / unfinished_name) {
  std::error_code failed;
  made_ = !fs::exists(folder_, failed);
  if (!made_ && !fs::is_directory(folder_, failed)) refuse(folder_, "is not a folder");
  fs::create_directories(folder_, failed);
  need(folder_, failed);
  lock_ = base::Descriptor(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // Some file systems know no locks: there nobody can be kept out.
  if (flock(lock_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    refuse(folder_, "another process is writing to it; give another folder, or wait");
  if (holds_something(folder_)) refuse(folder_, "is not empty; give a new folder");
  fs::remove_all(unfinished_, failed);
  fs::create_directory(unfinished_, failed);
  need(folder_, failed);
}

NewFolder::~NewFolder() {
  std::error_code ignored;
  fs::remove_all(unfinished_, ignored);
  if (made_) fs::remove(folder_, ignored);  // only if it is empty
}

void NewFolder::keep(const fs::path& last) {
  std::error_code failed;
  std::vector<fs::path> names = {last};
  for (const auto& entry : fs::directory_iterator(unfinished_))
    if (entry.path().filename() != last) names.insert(names.begin(), entry.path().filename());
  for (const fs::path& name : names) {
    fs::rename(unfinished_ / name, folder_ / name, failed);
    need(folder_, failed);
  }
}

}  // namespace parajoule::weather
