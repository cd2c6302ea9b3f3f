#pragma once

// Where programs tell the beginnings and ends of named regions: a folder whose name they find in
// PARAJOULE_REGIONS. Each process appends to a file of its own there,
//
//   B <id> <seconds> <name>     a region begins
//   E <id> <seconds>            and ends
//
// with seconds of CLOCK_MONOTONIC, and in the name every byte that is not plain as %XX. `id` tells
// regions of one process apart that are open at the same time. The last line may be torn.
//
// A process that trains a model has a file of its own for that, with other lines:
//
//   R <rank> <GPU> [<ranks> <stage>]       the UUID of its GPU, its stage of a pipeline; -: none
//   P <begin> <end> <phase>                a phase of training that is over
//   S <end> <samples> <waited> [<tokens>]  a step, and the seconds in it that were waited for other
//                                          ranks. Samples ?: unknown, and so is their sum
//   F <key> <value>                        one of its `Facts`; the last value counts
//   U <text>                               why the samples are in doubt
//   W <text>                               any other warning

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/descriptor.h"
#include "base/quantity.h"
#include "metering/measure/training.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

/// Regions of one file, in the order of their beginnings, with moments of CLOCK_MONOTONIC. `rank`
/// is the number of the process. One that was not ended ends at `last`.
struct ToldRegions {
  std::vector<store::Phase> phases;
  std::vector<store::Step> steps = {};  ///< of a training
  std::optional<int> trains = {};       ///< the rank as which it does
  std::string gpu = {};
  int ranks = 0;    ///< of that training; 0: not told
  int open = 0;     ///< were not ended
  int misread = 0;  ///< lines that are none of these
  std::optional<int> stage = {};
  std::int64_t tokens = 0;               ///< of all steps; 0: not known
  std::vector<std::string> doubts = {};  ///< about the samples
  std::vector<std::string> warnings = {};
  Facts facts = {};
};
ToldRegions regions_in(std::string_view text, int rank, base::Seconds last);

/// The folder, which is gone with its owner; one whose owner was killed goes with the next one.
class RegionFiles {
 public:
  /// In `memory`, or among temporary files; without any, programs find no variable.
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

  /// Everything that was told, with moments since `start`. Processes that train have the first
  /// numbers, in the order of their ranks.
  std::vector<store::Phase> phases(std::chrono::steady_clock::time_point start,
                                   const PerStep& given = {});

  /// What of it were steps of a training, and settings that say which process is which rank.
  const std::vector<store::Step>& steps() const { return steps_; }
  const std::vector<store::Setting>& settings() const { return settings_; }

  /// What of it was odd.
  const std::vector<std::string>& troubles() const { return troubles_; }

 private:
  ToldRegions told_in(const std::filesystem::path& file, base::Seconds last);
  void add_ranks(const std::vector<ToldRegions>& all, const PerStep& given);

  std::filesystem::path folder_;
  base::Descriptor lock_;  ///< of the folder
  std::vector<store::Step> steps_;
  std::vector<store::Setting> settings_;
  std::vector<std::string> troubles_;
};

}  // namespace parajoule::measure
