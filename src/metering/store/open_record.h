#pragma once

// The ways to a record's content: as it lies there, recovered, or in a copy.

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "metering/store/database.h"
#include "metering/store/file_system.h"

namespace parajoule::store {

/// A record that can be read, and the folder of its copy if it had to be copied. The copy is
/// removed with it.
class OpenRecord {
 public:
  /// Throws as `Reader` does.
  OpenRecord(const std::filesystem::path& file,
             const std::function<FileSystem(const std::filesystem::path&)>& on);

  /// Calls `query` in one transaction. It is called again if another machine has changed the file
  /// meanwhile.
  void read(const std::function<void(const Database&)>& query);

  /// Closes the file until the next `read`.
  void release();

  /// Lets SQLite clear the write-ahead log away if nobody else uses it. Without this call, reading
  /// changes no file's time, which is all that tells whether a writer elsewhere is alive.
  void allow_checkpoint();
  /// Does what a killed writer could not: it leaves a file that stands alone.
  void clear_up();

  /// Whether the file itself is open for writing, because a writer left something to clear away.
  bool recovering() const { return recovering_; }

 private:
  void open(const std::filesystem::path& file, Database::Access access);
  void open_beside_writer(const std::filesystem::path& file);
  bool read_once(const std::function<void(const Database&)>& query);
  void read_unlocked(const std::function<void(const Database&)>& query);
  void open_copy(const std::filesystem::path& file);

  /// A folder that is gone with its owner; usually there is none.
  struct Folder {
    std::filesystem::path path = {};
    Folder() = default;
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;
    ~Folder();
  };

  Folder copy_;  ///< outlives the database in it
  std::unique_ptr<Database> database_;
  std::filesystem::path called_;  ///< in errors
  std::filesystem::path opened_;
  Database::Access access_ = Database::Access::read;
  bool recovering_ = false;
  std::filesystem::path unlocked_;  ///< the file, if another machine has its write-ahead log
  std::string stamp_;               ///< of that file when it was opened
};

/// Returns the run as it was stored at its start, with few calls of the file system: it takes no
/// locks, and recovers nothing. There is none if that fails.
std::optional<Run> peek_run(const std::filesystem::path& file);

}  // namespace parajoule::store
