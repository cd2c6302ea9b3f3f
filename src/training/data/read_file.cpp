#include "training/data/read_file.h"

#include <cerrno>
#include <cstring>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::data {

namespace {

/// A missing file is the data's fault, a full table of open files is the machine's.
[[noreturn]] void refuse_errno(const std::filesystem::path& path, int number) {
  const bool machine = number == EMFILE || number == ENFILE || number == ENOMEM || number == EIO ||
                       number == ESTALE || number == ETIMEDOUT;
  throw base::Error(machine ? base::Fault::environment : base::Fault::input,
                    fmt::format("{}: cannot be read: {}", path.string(), std::strerror(number)));
}

}  // namespace

void refuse(const std::filesystem::path& path, const std::string& why) {
  throw base::Error(base::Fault::input, fmt::format("{}: {}", path.string(), why));
}

// A named pipe would keep us waiting for its writer.
OpenFile::OpenFile(const std::filesystem::path& path)
    : path_(path), number_(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {
  if (number_ < 0) refuse_errno(path, errno);
  struct stat status;
  if (fstat(number_, &status) != 0) refuse_errno(path, errno);
  if (!S_ISREG(status.st_mode)) refuse(path, "not a file");
  size_ = std::uint64_t(status.st_size);
}

std::size_t OpenFile::read(std::uint64_t begin, std::span<std::uint8_t> into) const {
  std::size_t have = 0;
  while (have < into.size()) {
    const ssize_t count =
        pread(number_, into.data() + have, into.size() - have, off_t(begin + have));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) refuse_errno(path_, errno);
    if (count == 0) break;
    have += std::size_t(count);
  }
  return have;
}

std::string OpenFile::text(std::uint64_t begin, std::size_t most) const {
  std::string text(most, '\0');
  text.resize(read(begin, {reinterpret_cast<std::uint8_t*>(text.data()), most}));
  return text;
}

base::FileFormat OpenFile::format() const {
  const base::FileFormat format = base::file_format(text(0, base::format_bytes));
  if (!format.obstacle.empty()) data::refuse(path_, std::string(format.obstacle));
  return format;
}

void read_file(const std::filesystem::path& path, std::vector<std::uint8_t>& into) {
  const OpenFile file(path);
  if (file.size() > most_bytes)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: more than {} bytes", path.string(), most_bytes));
  into.resize(std::size_t(file.size()));
  into.resize(file.read(0, into));
}

}  // namespace parajoule::data
