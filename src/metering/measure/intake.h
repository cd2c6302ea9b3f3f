#pragma once

// Takes the lines of a job's processes into its record while it runs, and frees their memory.

#include <filesystem>
#include <functional>
#include <map>
#include <set>

#include "base/descriptor.h"
#include "metering/lines/region_lines.h"
#include "metering/measure/outer_file.h"
#include "metering/measure/scores.h"
#include "metering/measure/training.h"
#include "metering/store/record.h"

namespace parajoule::measure {

class Intake {
 public:
  struct Options {
    std::filesystem::path folder = {};
    std::filesystem::path outer_folder = {};  ///< that of a `measure` around this one
    base::Seconds origin{0};                  ///< of the record's clock, on CLOCK_MONOTONIC
    PerStep given = {};
    bool expects_ranks = false;  ///< The first numbers of processes are then kept for them.
    /// Returns how much of a file may be freed, or none for all.
    std::function<std::optional<std::int64_t>(const std::filesystem::path&)> read_by_saver = {};
  };

  /// Makes the subfolder `freed`, which tells writers that a small bound is enough.
  explicit Intake(Options options);

  /// Reads a few megabytes at most. With `is_last`, it ends the regions that are still open.
  store::Record::Collected collect(base::Seconds now, bool is_last);

 private:
  struct File {
    lines::RegionLines lines = {};
    std::int64_t read = 0, freed = 0;
    std::int64_t last_size = INT64_MAX;  ///< A process that outlives the command may go on.
    std::optional<int> process = {};
    std::int64_t steps = 0;
    std::uint64_t inode = 0;
    base::Descriptor kept_open{-1};  ///< in case somebody deletes it
    OuterFile outer = {};
    std::string unfinished_line = {};  ///< what follows the last line break
    bool is_deleted = false;
    bool has_more = false, is_writer_gone = false, can_go = false;
  };

  void offer_freeing() const;
  void list_folder();
  void restore_folder();
  void add_file(const std::filesystem::path& name);
  void read_file(const std::filesystem::path& name, File& file, bool is_last);
  void read_unfinished_line(const std::filesystem::path& name, File& file);
  void number_processes();
  void take_rows(File& file);
  void take_scores(File& file);
  void describe_rank(File& file);
  void count_samples(bool is_final);
  void tell_end(const std::filesystem::path& name, const File& file);
  void set(store::Setting setting);
  void warn(const std::string& text);

  Options options_;
  std::map<std::filesystem::path, File> files_;
  std::set<std::filesystem::path> python_hooks_;
  bool owns_parent_;  ///< of the folder, which may then be deleted too
  bool needs_restoring_ = false;
  base::Descriptor folder_lock_, parent_lock_;  ///< once they are restored
  std::set<int> processes_;
  int next_process_;
  /// The ranks whose files are still read, and those that may belong to the same attempt.
  std::map<int, TrainingRank> ranks_;
  std::map<int, std::vector<std::string>> doubts_;
  std::set<int> without_samples_;
  base::Seconds now_{0}, newest_rank_{0};
  std::map<std::string, std::string> settings_;  ///< as the record has them
  std::set<std::string> warnings_;
  ScoreSelection scores_;
  store::Record::Collected rows_;
};

}  // namespace parajoule::measure
