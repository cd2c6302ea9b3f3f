#pragma once

// A file that is plain, or packed with gzip or zstd, read as its content.

#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>

struct gzFile_s;

namespace parajoule::importers {

class PackedFile {
 public:
  /// Throws Error{input} unless it is a regular file that may be read, and Error{environment} if it
  /// needs zstd's library, which is missing.
  explicit PackedFile(const std::filesystem::path& file);
  ~PackedFile();
  PackedFile(const PackedFile&) = delete;
  PackedFile& operator=(const PackedFile&) = delete;

  /// Fills `bytes` as far as the content lasts, and returns how far. A file that is cut off just
  /// ends. Throws Error{input} if it cannot be read, or its packed data is damaged.
  std::size_t read(std::span<char> bytes);
  /// Returns how much of the file itself has been read.
  std::int64_t offset() const;

 private:
  class ZstdStream;

  std::size_t read_through_zlib(std::span<char> bytes);

  std::string path_;
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> file_;
  std::unique_ptr<ZstdStream> zstd_;
};

}  // namespace parajoule::importers
