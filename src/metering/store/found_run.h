#pragma once

// What the names of a folder's files tell about its runs. Opening thousands of records takes
// seconds, so searches narrow their choice with these functions of folder.cpp first.

#include <filesystem>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::store {

struct FoundRun {
  std::filesystem::path file;                     ///< as `runs_in` gives it
  std::vector<std::filesystem::path> parts = {};  ///< the nodes' files with its id, by number
  bool is_unmerged = false;                       ///< There are only the parts.
};

using OnUnreadableRun = std::function<void(const std::string& id)>;

/// Returns the runs of `records_of_all`, but those of one second in no order. It opens only one
/// part of each unmerged run, and leaves out a run that has no readable part. Throws as
/// `records_in`.
std::vector<FoundRun> found_runs(const std::filesystem::path& folder,
                                 const OnUnreadableRun& on_unreadable = {});

/// Returns the run with exactly this id; that of a study is not found. Throws as `records_in`.
std::optional<FoundRun> run_with_id(const std::filesystem::path& folder, const std::string& id);

/// Asks `is_wanted` about runs in the order of `found_runs`, the newest first also within a second,
/// and returns the first that it accepts. No record of an earlier second is opened.
std::optional<std::filesystem::path> newest_of(
    std::span<FoundRun> runs, const std::function<bool(const FoundRun&)>& is_wanted);

/// Returns the id in `<start>-<name>-<id>.db`; of a file with another name, that name.
std::string id_of(const std::filesystem::path& file);

/// Returns whole seconds since 1970, or 0 if the file's name does not tell the start.
double start_in_name(const std::filesystem::path& file);

/// Tells by their names which files may be those of runs with one name.
class NameInFile {
 public:
  explicit NameInFile(std::string_view name);

  /// Whether the file is called as `file_name` would call it. For a record that cannot be read,
  /// this is the only evidence.
  bool is_in(const std::filesystem::path& file) const;
  /// The same, or the file's name lacks the hash. Only the record then tells the run's name.
  bool may_be_in(const std::filesystem::path& file) const;

 private:
  std::string text_;
};

}  // namespace parajoule::store
