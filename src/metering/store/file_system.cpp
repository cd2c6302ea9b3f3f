#include "metering/store/file_system.h"

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::store {
namespace {

// Numbers from statfs(2), linux/magic.h and the file systems' own sources.
struct Known {
  std::uint32_t f_type;
  const char* name;
  bool local;
};
constexpr Known known[] = {
    {0x0000EF53, "ext4", true},      {0x58465342, "xfs", true},      {0x9123683E, "btrfs", true},
    {0x2FC12FC1, "zfs", true},       {0x01021994, "tmpfs", true},    {0x858458F6, "ramfs", true},
    {0x794C7630, "overlay", true},   {0xF2F52010, "f2fs", true},     {0xCA451A4E, "bcachefs", true},
    {0x3153464A, "jfs", true},       {0x52654973, "reiserfs", true}, {0x00006969, "nfs", false},
    {0x0BD00BD0, "lustre", false},   {0x47504653, "gpfs", false},    {0x19830326, "beegfs", false},
    {0x65735546, "fuse", false},     {0xFF534D42, "cifs", false},    {0xFE534D42, "smb2", false},
    {0x0000517B, "smb", false},      {0x01021997, "9p", false},      {0x00C36400, "ceph", false},
    {0x5346414F, "afs", false},      {0x6B414653, "kafs", false},    {0x73757245, "coda", false},
    {0x20030528, "orangefs", false}, {0xAAD7AAEA, "panfs", false},   {0x7461636F, "ocfs2", false},
    {0x01161970, "gfs2", false},     {0x786F4256, "vboxsf", false},
};

bool locks_work(const std::filesystem::path& folder) {
  std::string name = folder / ".parajoule-lock-XXXXXX";
  const base::Descriptor file(mkstemp(name.data()));
  if (file < 0) return true;  // creating the record will say why
  unlink(name.c_str());
  struct flock lock{};
  lock.l_type = F_WRLCK;
  lock.l_whence = SEEK_SET;
  return fcntl(file, F_SETLK, &lock) == 0;
}

void on_file(const std::filesystem::path& path, int (*act)(int)) {
  const base::Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file >= 0 && act(file) == 0) return;
  const std::error_code cause(errno, std::generic_category());
  throw std::filesystem::filesystem_error("fsync", path, cause);
}

// Where the file system does not know it, `fsync` does it all.
int begin_to_write(int file) {
  sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE);
  return 0;
}

}  // namespace

FileSystem file_system_of_type(long f_type) {
  for (const Known& each : known)
    if (each.f_type == std::uint32_t(f_type)) return {each.name, each.local, true};
  return {fmt::format("unknown (type {:#x})", std::uint32_t(f_type)), false, true};
}

FileSystem file_system(const std::filesystem::path& folder) {
  struct statfs found{};
  if (statfs(folder.c_str(), &found) != 0)
    throw base::Error(base::Fault::environment, fmt::format("cannot look at folder '{}': {}",
                                                            folder.string(), strerror(errno)));
  FileSystem system = file_system_of_type(found.f_type);
  if (!system.shared_memory) system.locks = locks_work(folder);
  return system;
}

std::optional<std::filesystem::file_time_type> last_written(const std::filesystem::path& record) {
  std::error_code absent;
  const auto written = std::filesystem::last_write_time(record, absent);
  if (absent) return {};
  // An empty log may be a reader's.
  const std::filesystem::path log = record.string() + "-wal";
  if (std::filesystem::file_size(log, absent) == 0 || absent) return written;
  return std::max(written, std::filesystem::last_write_time(log, absent));
}

void mark_silent(const std::filesystem::path& record, const std::filesystem::path& other) {
  const auto written = last_written(other);
  if (!written) return;
  const auto silent = *written - longest_write_pause - std::chrono::seconds(1);
  std::error_code absent;
  for (const std::string& file : {record.string(), record.string() + "-wal"})
    if (std::filesystem::last_write_time(file, absent) > silent)
      std::filesystem::last_write_time(file, silent, absent);
}

void synchronise(std::span<const std::filesystem::path> paths) {
  if (paths.size() > 1)
    for (const std::filesystem::path& path : paths) on_file(path, begin_to_write);
  for (const std::filesystem::path& path : paths) on_file(path, fsync);
}

void move_file(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::filesystem::path part = to;
  part += ".part";
  try {
    // The copy gets the mode of a new file in its folder, because `from` may be private.
    std::ofstream(part).flush();
    const std::filesystem::perms usual = std::filesystem::status(part).permissions();
    std::filesystem::copy_file(from, part, std::filesystem::copy_options::overwrite_existing);
    std::filesystem::permissions(part, usual);
    synchronise(std::span(&part, 1));
    std::filesystem::rename(part, to);
    const std::filesystem::path folder = to.parent_path();
    synchronise(std::span(&folder, 1));
  } catch (const std::filesystem::filesystem_error& error) {
    std::error_code nothing;
    std::filesystem::remove(part, nothing);
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot move the record from '{}' to '{}': {}; move it by hand",
                                  from.string(), to.string(), error.code().message()));
  }
  std::filesystem::remove(from);
}

base::Descriptor lock_folder(const std::filesystem::path& folder) {
  base::Descriptor file(open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  // Its last owner may have removed it since it was opened.
  if (file < 0 || flock(file, LOCK_EX | LOCK_NB) != 0 || access(folder.c_str(), F_OK) != 0)
    file.close();
  return file;
}

void remove_unlocked_folders(const std::filesystem::path& place, std::string_view prefix) {
  std::error_code failed, ignored;
  for (std::filesystem::directory_iterator at(place, failed), end; !failed && at != end;
       at.increment(failed)) {
    if (!at->path().filename().string().starts_with(prefix)) continue;
    if (const base::Descriptor lock = lock_folder(at->path()); lock >= 0)
      std::filesystem::remove_all(at->path(), ignored);
  }
}

}  // namespace parajoule::store
