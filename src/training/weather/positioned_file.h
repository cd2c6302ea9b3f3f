#pragma once

// A file read and written at any place by any number of threads, each in its own place.

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>

#include "base/descriptor.h"

namespace parajoule::weather {

class PositionedFile {
 public:
  enum class For { reading, writing };

  /// For writing, what the file held is gone. Throws Error{input} if there is no plain file to
  /// read, Error{environment} if the machine cannot open or make it.
  PositionedFile(std::filesystem::path path, For purpose);

  const std::filesystem::path& path() const { return path_; }
  std::int64_t size() const;
  /// When what it holds was last written, as `touch -d` takes it: "2026-12-22T15:48:45.123456789Z".
  std::string changed() const;

  /// All of `into`, from byte `offset` on. Throws Error{input} if the file ends before that,
  /// Error{environment} if it cannot be read.
  void read(std::int64_t offset, std::span<std::byte> into) const;

  /// Throws Error{environment} if there is no room.
  void write(std::int64_t offset, std::span<const std::byte> bytes) const;

 private:
  std::filesystem::path path_;
  base::Descriptor number_;
};

}  // namespace parajoule::weather
