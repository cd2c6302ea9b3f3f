#pragma once

// The folder in which a job's processes write their lines (region_lines.h).

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "base/descriptor.h"
#include "metering/lines/region_lines.h"

namespace parajoule::lines {

/// The folder, which is gone with its owner; one whose owner was killed goes with the next one.
class RegionFiles {
 public:
  /// In `memory` if that has room, or among temporary files; without any, programs find no
  /// variable.
  static RegionFiles make(const std::filesystem::path& memory = "/dev/shm");
  /// In a folder that is to be made, and goes with its owner too.
  static RegionFiles in(const std::filesystem::path& folder);
  RegionFiles() = default;
  ~RegionFiles();
  RegionFiles(RegionFiles&& other) noexcept;
  RegionFiles& operator=(RegionFiles&& other) noexcept;

  const std::filesystem::path& folder() const { return folder_; }  ///< empty if there is none

  /// For the command.
  std::map<std::string, std::string> environment() const;

 private:
  std::filesystem::path folder_;
  base::Descriptor lock_;  ///< of the folder
};

/// Whether somebody has deleted the folder or its files, as systemd does at a user's last logout.
bool was_emptied(const std::filesystem::path& folder);

/// Gives the memory of a file's first bytes back. Its size stays, so a writer notices nothing.
bool free_beginning(int file, std::int64_t bytes);

/// Whether the file system of a folder can do that.
bool can_free_in(const std::filesystem::path& folder);

}  // namespace parajoule::lines
