#pragma once

// The passes of a rank's stages, in settings whose size does not grow with the run.

#include <map>
#include <optional>
#include <vector>

#include "metering/store/stages.h"
#include "training/train/phases.h"

namespace parajoule::train {

/// Adds up the time and samples of each stage, and keeps the first passes for the timeline.
class StagePasses {
 public:
  static constexpr std::size_t most_passes = 1000;

  /// `origin`: of the record, on the clock of the intervals.
  StagePasses(int rank, base::Seconds origin) : rank_(rank), origin_(origin) {}

  /// Takes intervals in their order. It flushes whenever the number of passes has doubled, so the
  /// record of a killed run has the settings too.
  void add(const std::vector<Phases::Interval>& intervals, std::vector<store::Setting>& rows);

  /// Adds settings that replace the earlier ones.
  void flush(std::vector<store::Setting>& rows);

 private:
  int rank_;
  base::Seconds origin_;
  std::map<int, store::StageWork> work_;  ///< by stage
  std::vector<store::MicrobatchPass> first_;
  std::optional<Phases::Interval> latest_;
  std::size_t passes_ = 0, flushed_ = 0;
};

}  // namespace parajoule::train
