#pragma once

// Imported runs as records of their own.

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "analysis/importers/formats.h"
#include "analysis/importers/known.h"
#include "metering/store/batch.h"

namespace parajoule::importers {

struct Keeping {
  std::filesystem::path folder;  ///< of the records
  std::string version;           ///< of this program
  std::string profile =
      {};  ///< the name of the format whose energy is to be the run's; empty: ours
};

/// What became of the runs of a file.
struct Kept {
  std::vector<std::filesystem::path> records = {};  ///< that were written
  std::size_t replaced = 0;  ///< of them, took the place of one that told less, or otherwise
  std::size_t there = 0;     ///< runs that the folder has already
};

/// Writes records, with what the tool says of its energy in the settings `import.*` and `theirs.*`
/// (docs/import.md).
class Keeper {
 public:
  explicit Keeper(Keeping keeping) : keeping_(std::move(keeping)) {}

  /// All runs of a file or none. A run that the folder has is replaced if the file has grown since,
  /// or is read otherwise by now; the record keeps its id. `progress` is told how many are done.
  /// Throws as `store::Batch`.
  Kept keep(const Imported& imported, const std::string& file,
            const std::function<void(std::size_t)>& progress = {});

 private:
  struct Written {
    KnownRun run;
    std::filesystem::path former;  ///< the record whose place it takes
  };
  void keep_run(const Imported& imported, const OldRun& run, const std::string& file, Kept& kept);
  std::filesystem::path write(const Imported& imported, const OldRun& run, const std::string& file,
                              const KnownRun& own);

  Keeping keeping_;
  std::optional<Known> known_;
  std::unique_ptr<store::Batch> batch_;  ///< once there is something to write
  std::vector<Written> written_;         ///< of the file at hand
};

}  // namespace parajoule::importers
