#include "base/detach.h"

#include <algorithm>
#include <cstdlib>

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

namespace parajoule::base {
namespace {

/// Without /proc: as many as are tried one by one.
constexpr rlim_t most_tried = 4096;

std::vector<int> files_tried() {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  std::vector<int> files;
  for (int file = 0; file < int(std::min(limit.rlim_cur, most_tried)); ++file)
    if (fcntl(file, F_GETFD) >= 0) files.push_back(file);
  return files;
}

}  // namespace

std::vector<int> open_files() {
  DIR* const folder = opendir("/proc/self/fd");
  if (!folder) return files_tried();
  std::vector<int> files;
  while (const dirent* entry = readdir(folder))
    if (entry->d_name[0] != '.') files.push_back(std::atoi(entry->d_name));
  std::erase(files, dirfd(folder));
  closedir(folder);
  std::ranges::sort(files);
  return files;
}

void detach(int kept) {
  setsid();
  const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (stream != kept && nothing >= 0) dup2(nothing, stream);
  for (const int file : open_files())
    if (file > STDERR_FILENO && file != kept) close(file);
}

}  // namespace parajoule::base
