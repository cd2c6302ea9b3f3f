#pragma once

// Records of runs that are over already, many at a time.

#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/descriptor.h"
#include "metering/store/rows.h"

namespace parajoule::store {

class Database;

/// What the names of the hidden folders begin with.
inline constexpr std::string_view hidden_name = ".import-";

/// All rows of a record. Whoever makes one holds what the spans point to.
struct WholeRun {
  Run run;
  std::span<const Setting> settings = {};
  std::span<const Node> nodes = {};
  std::span<const Source> sources = {};
  std::span<const Reading> readings = {};
  std::span<const Phase> phases = {};
  std::span<const Step> steps = {};
  std::span<const Epoch> epochs = {};
  std::span<const Note> notes = {};
};

/// Writes records into a hidden folder beside their place; `commit` brings them to disk, each once,
/// and only then gives them their names. What is not committed is gone with the batch: after a full
/// disk nothing is left. A process that is killed leaves the hidden folder, and the next batch in
/// the same place removes it.
class Batch {
 public:
  /// Makes the folder of records if it is not there. Throws Error{environment} that names it.
  explicit Batch(const std::filesystem::path& folder);
  ~Batch();
  Batch(const Batch&) = delete;
  Batch& operator=(const Batch&) = delete;

  /// Where the record will be. Throws Error{environment} that names it if it cannot be written.
  std::filesystem::path add(const WholeRun& run);

  /// A record that has the name of one of them is replaced. Throws Error{environment}; then none of
  /// the new ones since the last commit is there.
  void commit();

 private:
  std::filesystem::path folder_;
  bool made_folder_ = false;
  std::filesystem::path hidden_;
  base::Descriptor lock_;             ///< the hidden folder, held as long as its owner lives
  std::unique_ptr<Database> tables_;  ///< in memory and empty: what a record looks like
  std::vector<std::string> waiting_;
};

}  // namespace parajoule::store
