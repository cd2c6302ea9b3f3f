#pragma once

// The file in which this process reports regions and scores to `parajoule measure`, in the folder
// that PARAJOULE_REGIONS names. metering/lines/region_lines.h describes its lines.

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include <sys/types.h>

#include "base/quantity.h"

namespace parajoule::regions {

/// The folder is usually in shared memory, which the job needs too, so the file has a bound. Space
/// for the end of each open region and for one warning is allocated in advance. No function blocks
/// or throws for lack of space. The class is not thread-safe.
class RegionFile {
 public:
  /// Returns none if the folder is gone or not writable.
  static std::unique_ptr<RegionFile> make(const std::filesystem::path& folder, base::Seconds now);

  RegionFile(const RegionFile&) = delete;
  RegionFile& operator=(const RegionFile&) = delete;
  ~RegionFile() { close(); }

  /// Returns false if the region is dropped. `end` is only for the others.
  bool begin(std::uint64_t id, base::Seconds at, std::string_view name);
  void end(std::uint64_t id, base::Seconds at);
  void score(base::Seconds at, std::string_view name, double value, int rank);

  void close();

 private:
  explicit RegionFile(std::filesystem::path folder) : folder_(std::move(folder)) {}
  /// Appends a line, if there is also room for `later_bytes`. Otherwise it warns once.
  bool try_append(std::string_view line, std::int64_t later_bytes, base::Seconds now);
  bool reserve(std::int64_t bytes, base::Seconds now);
  bool create();
  /// The program may have closed all descriptors, and got our number for a file of its own.
  bool owns_descriptor() const;
  /// Returns whether the descriptor is that of our file, if need be after opening it again.
  bool is_open();
  bool open(int flags);
  bool allocate(std::int64_t bytes);
  void append(std::string_view line);
  void warn();

  std::filesystem::path folder_, file_;  ///< The file is empty until it is made.
  int descriptor_ = -1;
  std::pair<dev_t, ino_t> identity_;
  std::int64_t size_ = 0;       ///< includes holes and `unwritten_`
  std::int64_t allocated_ = 0;  ///< the offset up to which there is space
  std::int64_t open_regions_ = 0;
  std::string unwritten_;  ///< the rest of failed writes, which precedes any other line
  base::Seconds retry_at_{0};
  bool warned_ = false;
};

}  // namespace parajoule::regions
