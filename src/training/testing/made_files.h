#pragma once

// Files that tests make for themselves, and their folder.

#include <cstdint>
#include <filesystem>
#include <span>
#include <string_view>
#include <vector>

namespace parajoule::weather::made {

using Bytes = std::vector<std::uint8_t>;

/// A folder that is gone when the test is over.
class Folder {
 public:
  Folder();
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  const std::filesystem::path& path() const { return path_; }
  std::filesystem::path operator/(std::string_view name) const { return path_ / name; }

 private:
  std::filesystem::path path_;
};

/// Makes the folders on the way.
void write(const std::filesystem::path& path, std::span<const std::uint8_t> bytes);
void write(const std::filesystem::path& path, std::string_view text);

}  // namespace parajoule::weather::made
