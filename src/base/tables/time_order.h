#pragma once

// Puts the samples of a table into the order of their times, and holds only those that are out of
// order.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <optional>
#include <vector>

#include "base/tables/time_series.h"

namespace parajoule::tables {

/// All samples go to `collect`, and then in the same order to `merge`. A sample is early if it is
/// earlier than one that came before it in its series.
class TimeOrder {
 public:
  enum class FirstRow : std::uint8_t { top, bottom };

  explicit TimeOrder(FirstRow first_row) : first_row_(first_row) {}

  void collect(const TimeSeries& series, const Sample& sample);
  /// Call it between the two passes.
  void sort();
  /// Gives `take` the early samples that belong before this one, and then this one unless it is
  /// early itself.
  void merge(const TimeSeries& series, const Sample& sample, const TakeSample& take);

  /// It is complete after the last `merge`.
  const Disorder& disorder() const { return disorder_; }

 private:
  static constexpr std::int64_t no_time = std::numeric_limits<std::int64_t>::min();

  /// A sample in half of its size. A missing value is not a number.
  struct PackedSample {
    std::int64_t time;
    double value;
    std::size_t line;
  };
  struct RowEnd {
    std::size_t line;
    std::int64_t time;
  };
  struct SeriesOrder {
    std::deque<PackedSample> early = {};
    std::deque<RowEnd> early_ends = {};  ///< in the order of reading; long logs have no ends
    std::int64_t latest = no_time, previous = no_time;
    std::optional<Sample> taken = {};
  };

  bool comes_before(std::size_t line, std::size_t other) const {
    return first_row_ == FirstRow::top ? line < other : line > other;
  }
  Sample unpacked(const PackedSample& early, const SeriesOrder& own) const;
  void hand_out(const TimeSeries& series, const Sample& sample, const TakeSample& take);

  FirstRow first_row_;
  std::vector<SeriesOrder> series_;
  Disorder disorder_;
};

}  // namespace parajoule::tables
