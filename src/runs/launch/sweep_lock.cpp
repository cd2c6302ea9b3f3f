#include "runs/launch/sweep_lock.h"

#include <cerrno>
#include <cstring>
#include <iostream>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::launch {
namespace {

namespace fs = std::filesystem;

/// Where the file system has no locks, this gives a file that holds none, as a run's lock does.
base::Descriptor own_lock(const fs::path& folder) {
  const fs::path path = folder / "sweep";
  base::Descriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644));
  if (file < 0)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot write {}: {}", path.string(), std::strerror(errno)));
  if (flock(file, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return file;
  throw base::Error(
      base::Fault::usage,
      fmt::format("{}: another sweep of this study is running, and does all that is left",
                  folder.string()));
}

RunLock lock_of_runs(const fs::path& folder, Signals& signals) {
  constexpr int looks = 600, milliseconds = 100;
  for (int look = 0; look < looks; ++look) {
    if (auto lock = RunLock::take(folder)) return std::move(*lock);
    if (look == 0)
      std::cerr
          << "parajoule: waiting for a run that is still going although its sweep was killed\n"
          << std::flush;
    pollfd file{signals.file(), POLLIN, 0};
    if (poll(&file, 1, milliseconds) > 0 && signals.asked_to_stop()) break;
  }
  throw base::Error(base::Fault::environment,
                    fmt::format("{}: a run is still going although its sweep was killed; `fuser "
                                "{}/lock` lists its processes",
                                folder.string(), folder.string()));
}

}  // namespace

SweepLock::SweepLock(const fs::path& study_folder, Signals& signals)
    : file_(own_lock(study_folder)), runs_(lock_of_runs(study_folder, signals)) {
  if (!runs_.remark().empty()) std::cerr << "parajoule: " << runs_.remark() << '\n';
}

}  // namespace parajoule::launch
