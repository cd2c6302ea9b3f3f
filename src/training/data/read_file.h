#pragma once

// Files of data, told apart by whose fault it is that they cannot be read.

#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/file_kind.h"

namespace parajoule::data {

/// Throws Error{input} that names the file.
[[noreturn]] void refuse(const std::filesystem::path& path, const std::string& why);

/// A file open for reading, by many threads at once.
class OpenFile {
 public:
  /// Throws Error{input} if there is no such file, it cannot be opened by us or it is not a file;
  /// Error{environment} if the machine is at fault. So does `read`.
  explicit OpenFile(const std::filesystem::path& path);

  const std::filesystem::path& path() const { return path_; }
  std::uint64_t size() const { return size_; }
  /// The bytes from `begin` on; fewer than there is room for at the end. Returns how many.
  std::size_t read(std::uint64_t begin, std::span<std::uint8_t> into) const;
  std::string text(std::uint64_t begin, std::size_t most) const;
  /// Throws Error{input} for a pointer of Git LFS and for a compressed file.
  base::FileFormat format() const;

 private:
  std::filesystem::path path_;
  base::Descriptor number_;
  std::uint64_t size_;
};

/// No picture has more bytes.
constexpr std::uint64_t most_bytes = 1 << 30;

/// The bytes of a file, in `into`. Throws as OpenFile does, and Error{input} beyond `most_bytes`.
void read_file(const std::filesystem::path& path, std::vector<std::uint8_t>& into);

}  // namespace parajoule::data
