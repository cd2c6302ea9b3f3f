#include "metering/saver/files.h"

#include <fcntl.h>

#include "base/descriptor.h"
#include "metering/saver/mailbox.h"

namespace parajoule::saver {

void StepFiles::list() {
  const std::lock_guard lock(mutex_);
  std::error_code failed;
  for (auto entry = std::filesystem::directory_iterator(folder_, failed);
       !failed && entry != std::filesystem::directory_iterator(); entry.increment(failed))
    if (std::error_code gone; entry->is_regular_file(gone))
      files_.try_emplace(entry->path().filename());
  // A listing that fails must not make us read a file again from its beginning.
  std::erase_if(files_, [&](const auto& file) {
    return !std::filesystem::exists(folder_ / file.first, failed) && !failed;
  });
}

void StepFiles::read(const Visit& visit) {
  list();
  for (auto& [name, file] : files_) {
    std::size_t offset = file.read;
    const std::string lines = new_lines(folder_ / name, offset);
    if (lines.empty()) continue;
    visit(lines, file.writer);
    const std::lock_guard lock(mutex_);
    file.read = offset;
  }
}

std::int64_t StepFiles::bytes_read(const std::filesystem::path& file) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(file.filename());
  return found == files_.end() ? 0 : std::int64_t(found->second.read);
}

void StepFiles::free_read() {
  constexpr std::size_t worthwhile = 16 << 10;
  for (auto& [name, file] : files_) {
    if (file.read < file.freed + worthwhile) continue;
    const base::Descriptor out(
        open((folder_ / name).c_str(), O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
    // A failure leaves the writer to stop at its own limit.
    if (fallocate(out, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, off_t(file.read)) == 0)
      file.freed = file.read;
  }
}

void StepFiles::remove() const {
  std::error_code gone;
  for (const auto& [name, file] : files_) std::filesystem::remove(folder_ / name, gone);
}

}  // namespace parajoule::saver
