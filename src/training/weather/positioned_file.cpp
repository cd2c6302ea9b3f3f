#include "training/weather/positioned_file.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::weather {

namespace {

/// What is not there or not allowed is about the file; the rest is the machine's.
base::Error cannot(std::string_view be, const std::filesystem::path& path, int number) {
  const bool file = number == ENOENT || number == ENOTDIR || number == EISDIR || number == EACCES;
  return {file ? base::Fault::input : base::Fault::environment,
          fmt::format("{}: cannot be {}: {}", path.string(), be, std::strerror(number))};
}

struct stat status_of(const PositionedFile& file, int number) {
  struct stat status{};
  if (fstat(number, &status) != 0) throw cannot("read", file.path(), errno);
  return status;
}

int opened(const std::filesystem::path& path, PositionedFile::For purpose) {
  // A named pipe would keep us waiting for its writer.
  const int flags =
      purpose == PositionedFile::For::reading ? O_RDONLY | O_NONBLOCK : O_RDWR | O_CREAT | O_TRUNC;
  constexpr mode_t all_may_read = 0666;  // but for the umask
  const int number = open(path.c_str(), flags | O_CLOEXEC, all_may_read);
  if (number < 0)
    throw cannot(purpose == PositionedFile::For::reading ? "read" : "written", path, errno);
  return number;
}

}  // namespace

PositionedFile::PositionedFile(std::filesystem::path path, For purpose)
    : path_(std::move(path)), number_(opened(path_, purpose)) {
  struct stat status{};
  if (fstat(number_, &status) == 0 && S_ISREG(status.st_mode)) return;
  throw base::Error(base::Fault::input, fmt::format("{}: is not a regular file", path_.string()));
}

std::int64_t PositionedFile::size() const { return status_of(*this, number_).st_size; }

std::string PositionedFile::changed() const {
  const timespec time = status_of(*this, number_).st_mtim;
  return fmt::format("{:%FT%T}.{:09}Z", fmt::gmtime(time.tv_sec), time.tv_nsec);
}

void PositionedFile::read(std::int64_t offset, std::span<std::byte> into) const {
  while (!into.empty()) {
    const ssize_t count = pread(number_, into.data(), into.size(), offset);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) throw cannot("read", path_, errno);
    if (count == 0)
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: is cut short: it has {} bytes, but {} are needed from byte {} on",
                      path_.string(), size(), into.size(), offset));
    offset += count;
    into = into.subspan(std::size_t(count));
  }
}

void PositionedFile::write(std::int64_t offset, std::span<const std::byte> bytes) const {
  while (!bytes.empty()) {
    const ssize_t count = pwrite(number_, bytes.data(), bytes.size(), offset);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) throw cannot("written", path_, count < 0 ? errno : ENOSPC);
    offset += count;
    bytes = bytes.subspan(std::size_t(count));
  }
}

}  // namespace parajoule::weather
