#pragma once

// File descriptors: their owner, and whole reads and writes, which signals do not cut short.

#include <string>
#include <string_view>
#include <utility>

namespace parajoule::base {

/// Owns a file descriptor and closes it. A negative one, as a failed `open` returns, is none.
class Descriptor {
 public:
  explicit Descriptor(int number = -1) : number_(number) {}
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~Descriptor() { close(); }

  /// Returns false, with `errno` set, if what was written may be lost.
  bool close();
  operator int() const { return number_; }

 private:
  int number_;
};

/// Writes all of `text` to the file descriptor `file`; false, with `errno` set, if it cannot.
bool write_all(int file, std::string_view text);

/// Reads until the end of the file or an error.
std::string read_all(int file);

}  // namespace parajoule::base
