#include "base/plain_file.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <limits>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/error.h"
#include "base/text.h"

namespace parajoule::base {

std::string plain_text(const std::filesystem::path& file, std::size_t most, Links links) {
  const auto wrong = [&](const std::string& why) {
    return Error(Fault::input, fmt::format("cannot read '{}': {}", file.string(), why));
  };
  const int no_link = links == Links::refused ? O_NOFOLLOW : 0;
  const Descriptor opened(
      open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY | no_link));
  struct stat about{};
  if (opened < 0 || fstat(opened, &about) != 0)
    throw wrong(no_link != 0 && errno == ELOOP ? "it is a symbolic link" : std::strerror(errno));
  if (S_ISDIR(about.st_mode)) throw wrong(std::strerror(EISDIR));
  if (!S_ISREG(about.st_mode)) throw wrong("it is not a regular file");
  std::string text;
  constexpr std::size_t at_once = 1 << 16;
  while (true) {  // it may grow meanwhile
    if (text.size() > most || std::size_t(about.st_size) > most)
      throw wrong(fmt::format("it is larger than {} bytes", most));
    const std::size_t held = text.size();
    text.resize(held + at_once);
    const ssize_t count = read(opened, text.data() + held, at_once);
    const int code = errno;
    text.resize(held + std::size_t(std::max<ssize_t>(count, 0)));
    if (count == 0) return text;
    if (count < 0 && code != EINTR) throw wrong(std::strerror(code));
  }
}

std::string text_if_any(const std::filesystem::path& file) {
  try {
    return plain_text(file, std::numeric_limits<std::size_t>::max());
  } catch (const Error&) {
    return {};
  }
}

std::string piped_text(const std::filesystem::path& file) {
  const auto wrong = [&](std::string_view why) {
    return Error(Fault::input, fmt::format("{}: {}", escaped(file.string()), why));
  };
  std::error_code unknown;
  if (std::filesystem::is_directory(file, unknown)) throw wrong("a folder, not a file");
  if (std::filesystem::is_character_file(file, unknown)) throw wrong("not a regular file");
  std::ifstream in(file, std::ios::binary);
  if (!in) throw wrong(std::strerror(errno));
  std::string text{std::istreambuf_iterator<char>(in), {}};
  if (in.bad()) throw wrong(fmt::format("cannot be read: {}", std::strerror(errno)));
  return text;
}

void write_text(const std::filesystem::path& file, std::string_view text) {
  std::ofstream out(file, std::ios::binary);
  out << text << std::flush;
  if (!out)
    throw Error(Fault::environment,
                fmt::format("cannot write {}: {}", file.string(), std::strerror(errno)));
}

}  // namespace parajoule::base
