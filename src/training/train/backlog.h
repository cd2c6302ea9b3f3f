#pragma once

// Bounds for what a rank tells the record in a long run.

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "metering/store/rows.h"

namespace parajoule::train {

/// Readings that wait for a step to take them to rank 0. Too many are thinned evenly, which keeps
/// the totals of counters.
class ReadingBacklog {
 public:
  static constexpr std::size_t usual_most = 50'000;
  explicit ReadingBacklog(std::size_t most = usual_most) : most_(most) {}

  void add(std::span<const store::Reading> rows);

  const std::vector<store::Reading>& rows() const { return rows_; }
  /// The time between the remaining readings of a source; zero if none was dropped.
  base::Seconds spacing() const { return spacing_; }
  void clear() { *this = ReadingBacklog(most_); }

 private:
  void thin();

  std::size_t most_;
  std::vector<store::Reading> rows_;
  base::Seconds spacing_{0};
};

/// A rank's notes on bad samples and mended damage. The first of each topic are recorded, and the
/// others only counted.
class DamageNotes {
 public:
  static constexpr std::int64_t named = 1000;

  /// Returns whether the note is to be recorded; otherwise it is counted.
  bool admits(const store::Note& note);

  /// Returns notes whose amounts are the counts since the last ones.
  std::vector<store::Note> counts();
  /// The same at growing intervals, some 500 times in a month.
  std::vector<store::Note> counts_due(base::Seconds now);

 private:
  std::map<store::Topic, std::int64_t> seen_, untold_;
  base::Seconds due_{0};
};

}  // namespace parajoule::train
