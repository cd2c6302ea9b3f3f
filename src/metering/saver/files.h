#pragma once

// Follows the files in which a node's ranks tell their steps (region_files.h).

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

#include "metering/saver/ranks.h"

namespace parajoule::saver {

class StepFiles {
 public:
  /// The writer belongs to the file, and keeps what the visitor assigns.
  using Visit = std::function<void(std::string_view lines, std::optional<Trainer>& writer)>;

  explicit StepFiles(std::filesystem::path folder) : folder_(std::move(folder)) {}

  /// Visits the new lines of each file, and forgets files that are gone. Subfolders are not read.
  void read(const Visit& visit);

  /// Only this may be called by other threads.
  std::int64_t bytes_read(const std::filesystem::path& file) const;

  /// These two are for files without another reader. The first punches holes in what was read.
  void free_read();
  void remove() const;

 private:
  struct File {
    std::size_t read = 0, freed = 0;
    std::optional<Trainer> writer = {};
  };
  void list();

  std::filesystem::path folder_;
  mutable std::mutex mutex_;
  std::map<std::filesystem::path, File> files_;  ///< Names and `read` change under mutex_.
};

}  // namespace parajoule::saver
