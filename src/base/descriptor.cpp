#include "base/descriptor.h"

#include <array>
#include <cerrno>

#include <unistd.h>

namespace parajoule::base {

bool Descriptor::close() { return number_ < 0 || ::close(std::exchange(number_, -1)) == 0; }

bool write_all(int file, std::string_view text) {
  while (!text.empty()) {
    const ssize_t length = ::write(file, text.data(), text.size());
    if (length < 0 && errno == EINTR) continue;
    if (length < 0) return false;
    text.remove_prefix(std::size_t(length));
  }
  return true;
}

std::string read_all(int file) {
  std::string text;
  std::array<char, 65536> buffer;
  while (true) {
    const ssize_t length = ::read(file, buffer.data(), buffer.size());
    if (length == 0 || (length < 0 && errno != EINTR)) return text;
    if (length > 0) text.append(buffer.data(), std::size_t(length));
  }
}

}  // namespace parajoule::base
