#include "metering/regions/region_file.h"

#include <algorithm>
#include <cerrno>
#include <chrono>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/descriptor.h"

namespace parajoule::regions {
namespace {

constexpr std::int64_t kib = 1024, mib = kib * kib, page = 4 * kib, stat_block = 512;
constexpr std::int64_t longest_end_line = 48;
constexpr base::Seconds retry_after{0.1};
constexpr std::string_view locked_line = "F locked 1\n";
constexpr std::string_view dropped_line =
    "W some regions or scores are missing, because `measure` did not read them in time or their "
    "file system "
    "was full\n";

bool plain(char c) {
  const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  return letter || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '_' || c == '~';
}

/// `name` in letters, digits and `-._~`, all other bytes as %XX.
std::string percent_encoded(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if (plain(c))
      text += c;
    else
      text += fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return text;
}

/// The limits are the same as in python/parajoule/phases/output.py.
struct Space {
  bool is_freed = false;   ///< The reader frees what it has read.
  std::int64_t bound = 0;  ///< of one file
  std::int64_t spare = 0;  ///< the free bytes, less those that are left to the job
};

Space space_in(const std::filesystem::path& folder) {
  struct statvfs system{};
  if (::statvfs(folder.c_str(), &system) != 0) return {};
  const auto total = std::int64_t(system.f_blocks * system.f_frsize);
  // A tmpfs without a size limit reports no blocks at all.
  const auto free = total > 0 ? std::int64_t(system.f_bavail * system.f_frsize) : kib * mib;
  if (::access((folder / "freed").c_str(), F_OK) != 0)
    return {false, 256 * mib, free - std::min(total / 2, 64 * mib)};
  return {true, std::clamp(free / 64, 128 * kib, 16 * mib), free - 256 * kib};
}

/// The files of ended processes pile up while the reader is stopped or dead.
bool is_crowded(const std::filesystem::path& folder, std::int64_t spare) {
  constexpr int most_files = 4096;
  std::int64_t held = 0;
  int files = 0;
  std::error_code failed;
  for (std::filesystem::directory_iterator entry(folder, failed), end; !failed && entry != end;
       entry.increment(failed)) {
    struct stat file{};
    if (::lstat(entry->path().c_str(), &file) == 0) held += file.st_blocks * stat_block;
    if (++files > most_files || held > std::min(spare / 8, 256 * mib)) return true;
  }
  return false;
}

/// A write beyond `ulimit -f` would kill the process, and holes count towards that limit.
bool is_allowed_size(std::int64_t size) {
  rlimit limit{};
  return ::getrlimit(RLIMIT_FSIZE, &limit) != 0 || rlim_t(size) <= limit.rlim_cur;
}

}  // namespace

std::unique_ptr<RegionFile> RegionFile::make(const std::filesystem::path& folder,
                                             base::Seconds now) {
  if (::faccessat(AT_FDCWD, (folder / ".").c_str(), W_OK, AT_EACCESS) != 0) return {};
  std::unique_ptr<RegionFile> file(new RegionFile(folder));
  file->reserve(0, now);
  return file;
}

bool RegionFile::begin(std::uint64_t id, base::Seconds at, std::string_view name) {
  const std::string line = fmt::format("B {} {:.9f} {}\n", id, at.count(), percent_encoded(name));
  if (!try_append(line, longest_end_line, at)) return false;
  ++open_regions_;
  return true;
}

void RegionFile::end(std::uint64_t id, base::Seconds at) {
  --open_regions_;
  append(fmt::format("E {} {:.9f}\n", id, at.count()));
}

void RegionFile::score(base::Seconds at, std::string_view name, double value, int rank) {
  try_append(fmt::format("V {:.9f} {} {} {}\n", at.count(), rank, value, percent_encoded(name)), 0,
             at);
}

bool RegionFile::try_append(std::string_view line, std::int64_t later_bytes, base::Seconds now) {
  if (!unwritten_.empty()) append("");
  if (!unwritten_.empty() || !reserve(std::ssize(line) + later_bytes, now)) {
    if (!warned_) warn();
    return false;
  }
  append(line);
  return true;
}

bool RegionFile::reserve(std::int64_t bytes, base::Seconds now) {
  bytes += open_regions_ * longest_end_line + std::ssize(dropped_line);
  if (size_ + bytes <= allocated_) return true;
  if (now < retry_at_) return false;
  // One page holds the longest line. Larger pieces save system calls in a busy process.
  if ((file_.empty() ? create() : is_open()) && allocate(std::clamp(allocated_, page, 32 * kib)))
    return true;
  retry_at_ = now + (descriptor_ >= 0 ? retry_after : 10 * retry_after);
  return false;
}

bool RegionFile::create() {
  const Space space = space_in(folder_);
  if (space.spare < page || !is_allowed_size(page)) return false;
  if (space.is_freed && is_crowded(folder_, space.spare)) return false;
  // The time makes the name unique, because process ids are reused.
  const auto time = std::chrono::steady_clock::now().time_since_epoch().count();
  file_ = folder_ / fmt::format("{}-{}", ::getpid(), time);
  if (!open(O_CREAT | O_EXCL)) file_.clear();
  return !file_.empty();
}

bool RegionFile::open(int flags) {
  descriptor_ = ::open(file_.c_str(), flags | O_WRONLY | O_APPEND | O_CLOEXEC, 0644);
  struct stat file{};
  if (descriptor_ < 0 || ::fstat(descriptor_, &file) != 0) return false;
  identity_ = {file.st_dev, file.st_ino};
  if (::flock(descriptor_, LOCK_SH | LOCK_NB) == 0 && size_ == 0) append(locked_line);
  return true;
}

bool RegionFile::owns_descriptor() const {
  struct stat file{};
  return ::fstat(descriptor_, &file) == 0 && identity_ == std::pair(file.st_dev, file.st_ino);
}

bool RegionFile::is_open() { return owns_descriptor() || (descriptor_ >= 0 && open(0)); }

void RegionFile::close() {
  if (owns_descriptor()) ::close(descriptor_);
  descriptor_ = -1;
}

bool RegionFile::allocate(std::int64_t bytes) {
  const Space space = space_in(folder_);
  struct stat file{};
  if (::fstat(descriptor_, &file) != 0) return false;
  if (file.st_nlink == 0 && ::access((folder_ / "restored").c_str(), F_OK) != 0) return false;
  if (bytes > std::min(space.spare, space.bound - file.st_blocks * stat_block)) return false;
  if (!is_allowed_size(allocated_ + bytes)) return false;
  // Other errors mean that the file system cannot allocate in advance.
  if (::fallocate(descriptor_, FALLOC_FL_KEEP_SIZE, allocated_, bytes) != 0 &&
      (errno == ENOSPC || errno == EDQUOT))
    return false;
  allocated_ += bytes;
  return true;
}

void RegionFile::append(std::string_view line) {
  size_ += std::ssize(line);
  unwritten_ += line;
  if (!is_open()) return;
  const ssize_t written = ::write(descriptor_, unwritten_.data(), unwritten_.size());
  if (written > 0) unwritten_.erase(0, std::size_t(written));
}

/// Processes without a file share one for the warning, and all write the same bytes at its start.
void RegionFile::warn() {
  warned_ = true;
  if (descriptor_ >= 0) return append(dropped_line);
  if (!is_allowed_size(page)) return;
  const base::Descriptor shared(
      ::open((folder_ / "dropped").c_str(), O_CREAT | O_WRONLY | O_NONBLOCK | O_CLOEXEC, 0644));
  warned_ = shared >= 0 && base::write_all(shared, dropped_line);
}

}  // namespace parajoule::regions
