#include "metering/measure/outer_file.h"

#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace parajoule::measure {

void OuterFile::append(const std::filesystem::path& folder, const std::filesystem::path& name,
                       std::string_view lines) {
  constexpr blkcnt_t most_unread_blocks = (16 << 20) / 512;
  if (folder.empty() || lines.empty()) return;
  if (!std::exchange(was_opened_, true)) {
    const auto copy = folder / fmt::format("{}-{}", name.filename().string(), getpid());
    file_ = base::Descriptor(
        open(copy.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0644));
    if (file_ >= 0)
      flock(file_, LOCK_SH | LOCK_NB);  // The lines may say that their file is locked.
  }
  struct stat about{};
  if (file_ < 0 || fstat(file_, &about) != 0) return;
  const bool has_room = about.st_blocks < most_unread_blocks;
  if (!has_room) lines = "W the rest of a nested `measure` is missing, because it was not read\n";
  if (!base::write_all(file_, lines) || !has_room) file_.close();
}

}  // namespace parajoule::measure
